package decide_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// NextAfter returns the same time as the counter itself.
func TestNextAfterAgreesWithTheCounter(t *testing.T) {
	const now = limit.Instant(1_700_000_000_123_456_789)
	for _, c := range []struct {
		name   string
		params func() (decide.Params, error)
		slack  limit.Span // for rounding
	}{
		{"a bucket", func() (decide.Params, error) { return decide.TokenBucket(7, limit.Minute, 20) }, 1},
		{"a bucket of one token", func() (decide.Params, error) { return decide.TokenBucket(7, limit.Minute, 1) }, 1},
		{"a sliding window", func() (decide.Params, error) { return decide.SlidingWindow(7, limit.Minute) }, 2},
		{"a fixed window", func() (decide.Params, error) { return decide.FixedWindow(7, limit.Minute) }, 0},
		{"a calendar month", func() (decide.Params, error) { return decide.CalendarWindow(7, decide.Month) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := c.params()
			if err != nil {
				t.Fatal(err)
			}
			used := p.Debit(decide.State{}, now, p.Burst())
			for _, later := range []limit.Span{0, limit.Second} {
				at := now.Add(later)
				got := p.NextAfter(at, p.Describe(used, at).ResetAfter)
				want := p.RetryAfter(used, at, 1)
				if got < want-c.slack || got > want+c.slack {
					t.Errorf("%v later: the next token comes after %v, want %v", later.Duration(), got.Duration(), want.Duration())
				}
			}
		})
	}
}
