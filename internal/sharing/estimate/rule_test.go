package estimate_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestANodeWithoutAPoolSharesNothing(t *testing.T) {
	p := bucket(10, limit.Second, 10)
	for nodes := -1; nodes < 2; nodes++ {
		r := estimate.NewRule(&p, nodes, delay, true)
		if r != (estimate.Rule{}) || !r.Alone() || !r.AllowsFirst(&p, decide.State{}, start, 10) {
			t.Errorf("a pool of %d nodes has the rule %+v, want the zero Rule", nodes, r)
		}
	}
	if r := estimate.NewRule(&p, 2, delay, false); r.Alone() {
		t.Error("Alone() is true for a pool of 2 nodes")
	}
}

// drawRule returns a random limit, and its rule in a pool of random size.
func drawRule(t *rapid.T) (p decide.Params, r estimate.Rule, nodes int) {
	requests := limit.Amount(rapid.Int64Range(1, 10_000).Draw(t, "requests"))
	per := rapid.SampledFrom([]limit.Span{limit.Second, limit.Minute, limit.Hour}).Draw(t, "per")
	switch rapid.SampledFrom([]string{"bucket", "fixed", "sliding"}).Draw(t, "algorithm") {
	case "bucket":
		p = bucket(requests, per, limit.Amount(rapid.Int64Range(1, 10_000).Draw(t, "burst")))
	case "fixed":
		p = must(decide.FixedWindow(requests, per))
	case "sliding":
		p = must(decide.SlidingWindow(requests, per))
	}
	nodes = rapid.IntRange(2, 1000).Draw(t, "nodes")
	return p, estimate.NewRule(&p, nodes, delay, false), nodes
}

// Each node uses all that it may use without a report. Together they must leave most of the limit
// to clients whose usage is reported: at least 5/8 of the burst, and 60 % of the refill.
func TestLeewayIsASmallPartOfTheLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, r, nodes := drawRule(t)
		const steps = 200
		step := p.Per() / steps
		used := 0
		unreported := float32(0) // of one node
		for range steps {
			for !r.MustReport(unreported + 1) {
				used++
				unreported++
			}
			unreported = r.DecayUnreported(unreported, step)
		}
		refill := float64(p.Requests()) // in the time of all steps
		if p.Algorithm() != decide.Bucket {
			refill = 0 // a window has nothing more until it ends
		}
		most := 3./8*float64(p.Burst()) + .4*refill
		if got := float64(used * nodes); got > most*1.001 {
			t.Fatalf("%d nodes use %v tokens without a report, want at most %v", nodes, got, most)
		}
	})
}

func TestUnreportedTokensDecay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		_, r, _ := drawRule(t)
		unreported := float32(rapid.Float64Range(.1, 1e3).Draw(t, "unreported"))
		after := func(d limit.Span) float32 { return r.DecayUnreported(unreported, d) }
		if got := after(-limit.Second); got != unreported {
			t.Fatalf("after -1 s, %v of %v tokens still count", got, unreported)
		}
		whole := r.DecayTime(unreported)
		if whole == 0 { // a window
			if got := after(limit.Hour); got != unreported {
				t.Fatalf("after an hour, %v of %v tokens of a window still count", got, unreported)
			}
			return
		}
		const longest = limit.Span(1e6) * limit.Second // DecayTime returns at most this
		if whole == longest {
			return
		}
		if got := after(whole / 2); got < unreported*.49 || got > unreported*.51 {
			t.Fatalf("after half the time, %v of %v tokens still count", got, unreported)
		}
		if got := after(whole + limit.Millisecond); got > unreported*1e-5 {
			t.Fatalf("after DecayTime, %v of %v tokens still count", got, unreported)
		}
	})
}

// admittedFirst returns how many tokens a node admits at once before the owner has answered.
func admittedFirst(p *decide.Params, r *estimate.Rule) (n limit.Amount) {
	var s decide.State
	for r.AllowsFirst(p, s, start, 1) {
		next, ok := p.Take(s, start, 1)
		if !ok {
			break
		}
		s = next
		n++
	}
	return n
}

// With a cold-start quota, each node admits its part of the burst, rounded down, but at least 1.
func TestTheColdStartQuotaIsAnEqualPart(t *testing.T) {
	for burst := limit.Amount(1); burst <= 300; burst++ {
		for nodes := 2; nodes <= 30; nodes++ {
			for _, p := range []decide.Params{bucket(1, limit.Day, burst), must(decide.FixedWindow(burst, limit.Day))} {
				r := estimate.NewRule(&p, nodes, delay, true)
				if got, want := admittedFirst(&p, &r), max(1, burst/limit.Amount(nodes)); got != want {
					t.Fatalf("each of %d nodes admits %d of %d, want %d", nodes, got, burst, want)
				}
				r = estimate.NewRule(&p, nodes, delay, false)
				if got := admittedFirst(&p, &r); got != burst {
					t.Fatalf("without a quota, a node admits %d of %d", got, burst)
				}
			}
		}
	}
}

func TestTheColdStartQuotaByCost(t *testing.T) {
	p := bucket(10, limit.Second, 10)
	r := estimate.NewRule(&p, 2, delay, true) // each node may admit 5
	for _, c := range []struct {
		name string
		used limit.Amount
		cost limit.Amount
		want bool
	}{
		{"the whole quota", 0, 5, true},
		{"more than the quota", 0, 6, false},
		{"the rest of the quota", 3, 2, true},
		{"more than the rest", 3, 3, false},
		{"a cost of 0 asks for one token", 5, 0, false},
		{"a refund", 10, -1, true},
	} {
		if got := r.AllowsFirst(&p, p.Debit(decide.State{}, start, c.used), start, c.cost); got != c.want {
			t.Errorf("%s: AllowsFirst() = %v, want %v", c.name, got, c.want)
		}
	}
	if !r.MustReport(1) {
		t.Error("a node with a quota does not report the first token, so the owner cannot answer")
	}
}

func TestALeavingNodeReportsEachToken(t *testing.T) {
	p := bucket(1000, limit.Second, 1000)
	r := estimate.NewRule(&p, 3, delay, false)
	if r.MustReport(1) {
		t.Error("a node reports the first of 1000 tokens")
	}
	r = r.Leaving()
	if !r.MustReport(1) {
		t.Error("a leaving node does not report its last token")
	}
}

// After a burst at all nodes, the level is far below zero. A client is denied until refill has
// repaid the overdraft, but not longer than in these rows.
func TestTheLongestDenialAfterAnOverdraft(t *testing.T) {
	for _, c := range []struct {
		name   string
		params decide.Params
		nodes  int
		want   limit.Span
	}{
		{"the bursts of the 9 other nodes", bucket(1000, limit.Second, 1000), 10, 9 * limit.Second},
		{"30 s, which is less than 9 bursts of 10 s each", bucket(10, limit.Second, 100), 10, 30 * limit.Second},
		{"one burst, if that takes more than 30 s", bucket(5, limit.Minute, 5), 50, limit.Minute},
		{"a second, if 9 bursts take less", bucket(1000, limit.Second, 50), 10, limit.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(c.params, c.nodes)
			n.receive(start, estimate.Update{Level: -1e9})
			oneToken := c.params.Per() / limit.Span(c.params.Requests())
			if at := start.Add(c.want); n.request(at, 1) {
				t.Errorf("a request was admitted after %v", c.want.Duration())
			}
			if at := start.Add(c.want + oneToken + limit.Millisecond); !n.request(at, 1) {
				t.Errorf("a request was denied %v later, with %v tokens left", at.Sub(start).Duration(), n.level(at))
			}
		})
	}
}

// A burst of 5 is less than what refills while reports are on their way. Nodes then share a counter
// that may fall to 5 - 48 tokens: 48 refill in 6 delays of 8 ms.
func TestASmallBurstMayBeExceeded(t *testing.T) {
	for _, c := range []struct {
		level float64
		want  bool
	}{{-42, true}, {-43, false}} {
		n := newNode(bucket(1000, limit.Second, 5), 10)
		n.receive(start, estimate.Update{Level: c.level})
		if got := n.request(start, 1); got != c.want {
			t.Errorf("at a level of %v: admitted %v, want %v", c.level, got, c.want)
		}
	}
}
