package estimate

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Predicted usage arrives in parts of a token. If an empty window dropped them, it would stay empty while clients use it.
func TestAPartOfATokenCountsUntilItsFixedWindowEnds(t *testing.T) {
	p, err := decide.FixedWindow(20, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	began := limit.Instant(100 * limit.Second)
	for after, want := range map[limit.Span]float64{limit.Second / 2: 0.9, limit.Second: 0} {
		if got := dropOverflow(&p, decide.State{}, began, began.Add(after), 0.9); got != want {
			t.Errorf("after %v, %v tokens count, want %v", after.Duration(), got, want)
		}
	}
}

// A client just above a small limit would otherwise get nearly a token too much in each window.
func TestAPartOfATokenAboveTheQuotaIsRepaid(t *testing.T) {
	p, err := decide.FixedWindow(20, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	began := limit.Instant(100 * limit.Second)
	for _, c := range []struct {
		used  limit.Amount
		after limit.Span
		want  float64
	}{{19, limit.Second, 0}, {20, limit.Second, 0.9}, {20, 2 * limit.Second, 0}} {
		s := p.Debit(decide.State{}, began, c.used)
		if got := dropOverflow(&p, s, began, began.Add(c.after), 0.9); got != c.want {
			t.Errorf("%v after %d.9 tokens, %v count, want %v", c.after.Duration(), c.used, got, c.want)
		}
	}
}

func TestASlidingWindowRoundsItsUsageUpOnlyOnce(t *testing.T) {
	p, err := decide.SlidingWindow(10, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	r := NewRule(&p, 3, limit.Millisecond, false)
	now := limit.Instant(100 * limit.Second)
	for used, want := range map[limit.Amount]bool{9: true, 10: false} {
		e := Estimate{uncharged: 0.4}
		if got := e.Admits(&p, &r, p.Debit(decide.State{}, now, used), now, 1); got != want {
			t.Errorf("after %d.4 tokens, a request is admitted: %t, want %t", used, got, want)
		}
	}
}
