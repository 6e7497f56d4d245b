package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// An answer without tokens left contains the time of the next token, which is long before the
// bucket is full.
func TestNextAfterOfTheLastToken(t *testing.T) {
	const burst = 6
	for _, c := range []struct {
		name, algorithm, per string
		next                 limit.Span // 0: the checks below are enough
	}{
		{"a bucket refills evenly", policy.TokenBucket, "1m", 10 * limit.Second},
		{"a fixed window ends", policy.FixedWindow, "1h", limit.Hour - limit.Span(start)%limit.Hour},
		{"a calendar day ends", policy.FixedWindow, "Day", limit.Day - limit.Span(start)%limit.Day},
		{"a sliding window moves on", policy.SlidingWindow, "1m", 0},
	} {
		for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact, policy.Local} {
			t.Run(c.name+" "+sharing.String(), func(t *testing.T) {
				e := newEngine(t, compile(t, policy.Limit{
					Name: "l", Algorithm: c.algorithm, Rate: policy.Rate{Requests: burst, Per: c.per}, Sharing: sharing.String(),
				}))
				for left := limit.Amount(burst - 1); left > 0; left-- {
					if got := ask(e, start, client("a")).Verdict; got.Remaining != left || got.NextAfter != 0 {
						t.Fatalf("with %d tokens left: %+v", left, got)
					}
				}
				last := ask(e, start, client("a"))
				next := last.Verdict.NextAfter
				if last.Outcome != request.Admitted || last.Verdict.Remaining != 0 || last.Verdict.RetryAfter != 0 || next <= 0 {
					t.Fatalf("the answer for the last token is %v, %+v", last.Outcome, last.Verdict)
				}
				if c.next != 0 && next != c.next {
					t.Errorf("the next token comes after %v, want %v", next.Duration(), c.next.Duration())
				}
				if got := ask(e, start.Add(next-1), client("a")); got.Outcome != request.Denied || got.Verdict.NextAfter != 0 {
					t.Errorf("just before the next token: %v, %+v", got.Outcome, got.Verdict)
				}
				if got := ask(e, start.Add(next), client("a")); got.Outcome != request.Admitted {
					t.Errorf("no token after %v", next.Duration())
				}
			})
		}
	}
}

// A node that does not own an exact counter also returns the time of the next token. It receives
// the time from the owner.
func TestNextAfterIsTheSameOnEveryNode(t *testing.T) {
	p := newPool(t, 1, 3, lan, withExactSharing(compile(t, perClient("client", 6, "1m", 6))))
	p.Run(limit.Second)
	for node, key := range []string{"a", "b", "c"} {
		var last request.Verdict
		for range 6 {
			p.askAndWait(node, client(key), func(ans *request.Answer, _ limit.Span) { last = ans.Verdict })
			p.Run(100 * limit.Millisecond)
		}
		if last.Denied || last.Remaining != 0 || last.NextAfter < 9*limit.Second || last.NextAfter > 10*limit.Second {
			t.Errorf("node %d, the last token of %s: %+v, want the next one within 10 s", node, key, last)
		}
	}
}
