package counts

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

const testPoll = 20 * limit.Millisecond

func TestASettledStoreWakesOnlyToDrain(t *testing.T) {
	const (
		late    = limit.Millisecond // each wake-up, as with a real timer
		steps   = 200
		toAlign = 5 // the most steps that may only write
	)
	for offset := limit.Span(0); offset < drainInterval; offset += testPoll {
		p := newPool(t, local)
		n := p.boot("a", folder(t.TempDir()))
		n.progress.drainedAt = p.now
		n.progress.writtenAt = p.now.Add(-offset)
		drains := 0
		for range steps {
			p.now = p.now.Add(n.NextStep(p.now, testPoll) + late)
			if gap := p.now.Sub(n.progress.drainedAt); gap > drainInterval+2*late {
				t.Fatalf("no drain for %v", gap.Duration())
			}
			if gap := p.now.Sub(n.progress.writtenAt); gap > writeInterval+testPoll+late {
				t.Fatalf("no write for %v", gap.Duration())
			}
			n.Step(p.now)
			if n.progress.drainedAt == p.now {
				drains++
			}
		}
		if drains < steps-toAlign {
			t.Errorf("with a write %v before a drain, only %d of %d steps drained", offset.Duration(), drains, steps)
		}
	}
}

func TestAStorePollsWhileItsPoolChanges(t *testing.T) {
	p := newPool(t, local)
	p.boot("a", folder(t.TempDir()))
	p.launch("b", folder(t.TempDir()), 0)
	for range limit.Second / testPoll {
		p.run(testPoll)
		for _, n := range p.nodes {
			if sleep := n.NextStep(p.now, testPoll); sleep != testPoll {
				t.Fatalf("%s sleeps for %v, want %v", n.name, sleep.Duration(), testPoll.Duration())
			}
		}
	}
}
