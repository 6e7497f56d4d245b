package engine_test

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// withExactSharing sets exact sharing for all limits of a snapshot.
func withExactSharing(s *policy.Snapshot) *policy.Snapshot {
	for i := range s.Meters {
		s.Meters[i].Sharing = policy.Exact
	}
	return s
}

// waitingRequest is a request that waits for the owner's answer, as in a front end.
type waitingRequest struct {
	*pool
	engine *engine.Engine
	req    *request.Request
	ans    request.Answer
	since  limit.Instant
	waits  bool
	then   func(*request.Answer, limit.Span)
}

// Wake implements lease.Waiter.
func (p *waitingRequest) Wake() {
	if p.waits {
		p.waits = false
		p.At(p.Now().Add(20_000), func() { p.try(p) })
	}
}

func (p *waitingRequest) try(w lease.Waiter) {
	if p.then == nil { // it was woken just before its timeout
		return
	}
	if w == nil {
		p.engine.Decide(p.Now(), p.req, &p.ans, nil)
	} else if p.engine.Decide(p.Now(), p.req, &p.ans, &engine.Attempt{Waiter: w}) {
		p.waits = true
		return
	}
	p.then(&p.ans, p.Now().Sub(p.since))
	p.then = nil
}

// askAndWait decides a request as a front end does, and calls then with the answer.
func (p *pool) askAndWait(node int, req *request.Request, then func(*request.Answer, limit.Span)) {
	r := &waitingRequest{pool: p, engine: p.nodes[node], req: req, since: p.Now(), then: then}
	r.try(r)
	p.At(p.Now().Add(lease.Patience), func() {
		if r.then != nil {
			r.waits = false
			r.try(nil)
		}
	})
}

// history has the admitted requests of one counter.
type history struct {
	params      decide.Params
	state       decide.State
	admitted    int
	over        limit.Amount // the highest usage above the burst so far
	waited, all int
}

func (h *history) take(now limit.Instant, n limit.Amount) {
	h.admitted += int(n)
	h.state = h.params.Debit(h.state, now, n)
	h.over = max(h.over, h.params.Used(h.state, now)-h.params.Burst())
}

// offerAndWait sends requests evenly for d. Request i goes to node where(i).
func (p *pool) offerAndWait(h *history, req *request.Request, perSecond float64, d limit.Span, where func(i int) int) {
	gap := float64(limit.Second) / perSecond
	for i := range int(float64(d) / gap) {
		p.At(p.Now().Add(limit.Span(gap*(float64(i)+p.Rand().Float64()/2))), func() {
			p.askAndWait(where(i), req, func(ans *request.Answer, took limit.Span) {
				h.all++
				if took > 0 {
					h.waited++
				}
				if ans.Outcome == request.Admitted {
					h.take(p.Now(), 1)
				}
			})
		})
	}
	p.Run(d + lease.Patience)
}

// The pool never admits one request too many, and admits at least 98 % of the limit. With many
// requests, few have to wait for another node.
func TestExactSharingNeverExceedsTheLimit(t *testing.T) {
	for _, c := range []struct {
		nodes    int
		requests int64
		burst    int64
		over     float64
	}{{3, 100, 100, 5}, {10, 1000, 1000, 10}, {10, 1000, 1000, 2}, {3, 20, 20, 5}, {1, 100, 100, 5}} {
		p := newPool(t, 1, c.nodes, lan, withExactSharing(compile(t, perClient("client", c.requests, "1s", c.burst))))
		p.Run(limit.Second)
		params, err := decide.TokenBucket(limit.Amount(c.requests), limit.Second, limit.Amount(c.burst))
		if err != nil {
			t.Fatal(err)
		}
		h := &history{params: params}
		d := 10 * limit.Second
		p.offerAndWait(h, client("a"), float64(c.requests)*c.over, d, func(int) int { return p.Rand().IntN(c.nodes) })
		exact := float64(c.burst) + 10*float64(c.requests)
		t.Logf("%d nodes, %d/s at %gx: %.2f %%, %.2f %% waited", c.nodes, c.requests, c.over, 100*float64(h.admitted)/exact, 100*float64(h.waited)/float64(h.all))
		if h.over > 0 {
			t.Errorf("%d nodes, %d/s at %gx: %d above the limit", c.nodes, c.requests, c.over, h.over)
		}
		if got := float64(h.admitted) / exact; got < .98 || math.IsNaN(got) {
			t.Errorf("%d nodes, %d/s at %gx: %.1f %% of the limit, want 98", c.nodes, c.requests, c.over, 100*got)
		}
		if part := float64(h.waited) / float64(h.all); c.over == 10 && part > .1 {
			t.Errorf("%.1f %% of the requests waited, want less than 10 %%", 100*part)
		}
	}
}

// Only the owner knows the count and the leased tokens of a client, and all nodes agree on the
// owner. Unused leases return to the owner.
func TestOwnerAndLeasedTokens(t *testing.T) {
	p := newPool(t, 1, 3, lan, withExactSharing(compile(t, perClient("client", 100, "24h", 100))))
	p.Run(limit.Second)
	by := func() engine.Keeping {
		t.Helper()
		var keeps engine.Keeping
		for i, e := range p.nodes {
			k := e.Inspector().Kept(p.Now(), named("client"), []string{"a"})
			if k.By == "" || keeps.By != "" && k.By != keeps.By {
				t.Fatalf("the owner is %[2]q according to node %[1]d, and %[3]q according to another node", i, k.By, keeps.By)
			}
			keeps.By = k.By
			keeps.Lent += k.Lent
		}
		return keeps
	}
	if k := by(); k.Lent != 0 {
		t.Errorf("%d tokens are leased of an unused counter", k.Lent)
	}
	params, err := decide.TokenBucket(100, 24*limit.Hour, 100)
	if err != nil {
		t.Fatal(err)
	}
	p.offerAndWait(&history{params: params}, client("a"), 100, limit.Second/2, func(i int) int { return i % 3 })
	if k := by(); k.Lent == 0 {
		t.Error("no tokens are leased to nodes with many requests")
	}
	p.Run(30 * limit.Second)
	if k := by(); k.Lent != 0 {
		t.Errorf("%d tokens are still leased 30 s after the last request", k.Lent)
	}
	if k := p.nodes[0].Inspector().Kept(p.Now(), named("other"), []string{"a"}); k != (engine.Keeping{}) {
		t.Errorf("for an unknown limit: %+v", k)
	}
}
