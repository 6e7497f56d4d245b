package lease

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Tokens never leave a sliding window earlier at its new owner. They leave it at the same time
// if the message was quick.
func TestPastUsageExpiresAtTheNewOwner(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		per := limit.Span(rapid.SampledFrom([]int64{1000, 7000, 60_000}).Draw(t, "per")) * limit.Millisecond
		p, err := decide.SlidingWindow(1000, per)
		if err != nil {
			t.Fatal(err)
		}
		now, old := limit.Instant(limit.Day), decide.State{}
		wait := func(name string, most limit.Span) {
			now = now.Add(limit.Span(rapid.Int64Range(0, int64(most)).Draw(t, name)))
		}
		for range rapid.IntRange(1, 6).Draw(t, "times") {
			wait("time", per/2)
			old = p.Debit(old, now, limit.Amount(rapid.IntRange(0, 300).Draw(t, "used")))
		}
		used, past := p.Used(old, now), pastUsageOf(&p, old, now)
		quick := rapid.Bool().Draw(t, "quick")
		if quick {
			wait("delay", Interval)
		} else {
			wait("delay", 2*per)
		}
		moved := past.state(&p, used, now)
		for range 20 {
			got, want := p.Used(moved, now), p.Used(old, now)
			if got < want || quick && got > want+3 {
				t.Fatalf("%d tokens are used at the new owner, and %d at the old one", got, want)
			}
			now = now.Add(per / 13)
		}
	})
}

func TestPastUsageArrivesInTheNextSubWindow(t *testing.T) {
	p, err := decide.SlidingWindow(20, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	boundary := limit.Instant(limit.Day)
	sent, arrived := boundary.Add(-2*limit.Millisecond), boundary.Add(3*limit.Millisecond)
	old := p.Debit(decide.State{}, sent.Add(-800*limit.Millisecond), 2)
	past := pastUsageOf(&p, old, sent)
	if got := p.Used(past.state(&p, p.Used(old, sent), arrived), arrived); got != 2 {
		t.Errorf("%d tokens are used at the new owner, want 2", got)
	}
}
