package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

const (
	estimated   = (minSpent + maxSpent) / 2
	holdTimeout = 2 * limit.Second
)

// worker reserves tokens, works, and settles the real cost, again and again.
type worker struct {
	*workers
	id     hold.ID
	ans    request.Answer
	since  limit.Instant
	settle hold.Ask
}

// workers share one budget.
type workers struct {
	*pool
	req           *request.Request
	spent, excess limit.Amount // excess is the part of the costs above their estimates
	admitted      int
	open, errors  int
	until         limit.Instant
}

func (p *workers) anyNode() int {
	for {
		if i := p.Rand().IntN(len(p.nodes)); p.nodes[i] != nil {
			return i
		}
	}
}

// start reserves tokens at any node.
func (w *worker) start() {
	if w.Now() >= w.until {
		return
	}
	w.id = hold.ID{Hi: w.Rand().Uint64(), Lo: w.Rand().Uint64()}
	w.since = w.Now()
	node := w.anyNode()
	var try func(lease.Waiter)
	waiter := &wake{}
	reservation := &engine.Reservation{Hold: w.id, Timeout: holdTimeout}
	try = func(next lease.Waiter) {
		e := w.nodes[node]
		if e == nil { // it has crashed
			w.At(w.Now().Add(10*limit.Millisecond), w.start)
			return
		}
		waits, err := e.Reserve(w.Now(), w.req, &w.ans, reservation, next)
		if err != nil {
			w.errors++
		}
		if waits {
			waiter.then = func() { w.At(w.Now().Add(20_000), func() { try(waiter) }) }
			return
		}
		waiter.then = nil
		w.decided()
	}
	try(waiter)
	w.At(w.Now().Add(lease.Patience), func() {
		if waiter.then != nil {
			waiter.then = nil
			try(nil)
		}
	})
}

// wake is a waiter that runs a function once.
type wake struct{ then func() }

// Wake implements lease.Waiter and hold.Waiter.
func (w *wake) Wake() {
	if then := w.then; then != nil {
		w.then = nil
		then()
	}
}

// decided works on an admitted request. A tenth of them is never settled.
func (w *worker) decided() {
	if w.ans.Outcome != request.Admitted {
		w.At(w.Now().Add(50*limit.Millisecond), w.start)
		return
	}
	w.admitted++
	if w.Rand().IntN(10) == 0 {
		w.At(w.Now().Add(holdTimeout), w.start)
		return
	}
	cost := limit.Amount(minSpent + w.Rand().IntN(maxSpent-minSpent+1))
	w.spent += cost
	w.excess += max(0, cost-estimated)
	w.settle = hold.Ask{Op: hold.Settle, Hold: w.id, Number: w.Rand().Uint64() | 2, Cost: cost}
	w.open++
	w.At(w.Now().Add(limit.Span(w.Rand().Int64N(int64(limit.Second)))), w.finish(w.anyNode))
}

// finish settles the hold at any node.
func (w *worker) finish(where func() int) func() {
	return func() {
		e := w.nodes[where()]
		waiter := &wake{}
		var try func()
		try = func() {
			switch result := e.AskHold(w.Now(), w.settle, waiter); result {
			case hold.Waiting:
				waiter.then = func() { w.At(w.Now().Add(20_000), try) }
			case hold.Done, hold.Settled:
				w.open--
				w.start()
			default:
				w.t.Errorf("a hold cannot be settled: %v", result)
			}
		}
		try()
	}
}

// A thousand workers share a budget at ten nodes. A tenth of the holds is never settled, and one
// node crashes. The pool spends the budget, and at most what costs exceeded their estimates.
func TestReserveAndSettle(t *testing.T) {
	for seed := range seeds(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			l := tokenBudget(policy.Exact)
			w := &workers{pool: newPool(t, seed, 10, lan, compile(t, l)), req: costing(estimated)}
			w.Run(limit.Second)
			w.until = w.Now().Add(10 * limit.Second)
			for range 1000 {
				one := &worker{workers: w}
				w.At(w.Now().Add(limit.Span(w.Rand().Int64N(int64(10*limit.Millisecond)))), one.start)
			}
			w.Run(limit.Second / 2)
			w.kill(int(seed))
			for i, e := range w.nodes {
				if e != nil {
					e.Driver().SetView(w.Now(), without(w.view(i), w.addrs[seed]))
				}
			}
			w.Run(15 * limit.Second)
			most := budget + budget*15/3600 + w.excess
			t.Logf("%d admitted, spent %d, %d above the estimates", w.admitted, w.spent, w.excess)
			if w.spent > most || w.spent < budget*95/100 {
				t.Errorf("spent %d, want %d to %d", w.spent, budget*95/100, most)
			}
			if w.open > 0 || w.errors > 0 {
				t.Errorf("%d holds are open, %d errors", w.open, w.errors)
			}
		})
	}
}

// Twenty parallel requests that fit together pass.
func TestParallelReservationsThatFit(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact} {
		w := &workers{pool: newPool(t, 1, 10, lan, compile(t, tokenBudget(sharing))), req: costing(budget / 20)}
		w.Run(limit.Second)
		w.until = w.Now().Add(1)
		for range 20 {
			(&worker{workers: w}).start()
		}
		w.Run(limit.Second / 10)
		if w.admitted < 18 {
			t.Errorf("%v: %d of 20 requests pass, want 18", sharing, w.admitted)
		}
	}
}

// Without an estimate, a limit charges what its recent holds took.
func TestUnknownCosts(t *testing.T) {
	e := newEngine(t, compile(t, tokenBudget(policy.Gossip)))
	req := costing(0)
	req.UnknownCost = true
	var ans request.Answer
	for i := range 100 {
		id := hold.ID{Hi: 1, Lo: uint64(i)}
		if _, err := e.Reserve(start, req, &ans, &engine.Reservation{Hold: id, Timeout: limit.Second}, nil); err != nil {
			t.Fatal(err)
		}
		if got := e.AskHold(start, hold.Ask{Op: hold.Settle, Hold: id, Number: uint64(i)<<8 | 2, Cost: 300}, nil); got != hold.Done {
			t.Fatalf("settled: %v, want Done", got)
		}
	}
	left := ask(e, start, costing(0)).Verdict.Remaining
	if _, err := e.Reserve(start, req, &ans, &engine.Reservation{Hold: hold.ID{Hi: 2}, Timeout: limit.Second}, nil); err != nil {
		t.Fatal(err)
	}
	if got := left - ask(e, start, costing(0)).Verdict.Remaining; got != 300 {
		t.Errorf("reserved %d tokens, want 300", got)
	}
}

// without returns a view in which one node is unreachable.
func without(v gossip.View, address string) gossip.View {
	for i := range v.Members {
		if v.Members[i].Address == address {
			v.Members[i].State = gossip.Unreachable
		}
	}
	return v
}

// The other nodes learn of a reservation at once, because they may have to settle it after a crash.
func TestReservationsAreReportedAtOnce(t *testing.T) {
	withoutRecords := perClient("tokens", 6000, "1m", 6000)
	withoutRecords.Sharing = policy.Gossip.String()
	p := newPool(t, 1, 3, lan, compile(t, withoutRecords))
	p.Run(limit.Second)
	r := &engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute}
	var ans request.Answer
	waiter := &wake{}
	waits, err := p.nodes[0].Reserve(p.Now(), costing(200), &ans, r, waiter)
	for ; waits; waits, err = p.nodes[0].Reserve(p.Now(), costing(200), &ans, r, waiter) {
		p.Run(limit.Millisecond)
	}
	if err != nil || ans.Outcome != request.Admitted {
		t.Fatalf("reserved: %v, %v", ans.Outcome, err)
	}
	p.Run(20 * limit.Millisecond)
	p.kill(0)
	for i := range p.nodes {
		if i > 0 {
			p.nodes[i].Driver().SetView(p.Now(), without(p.view(i), p.addrs[0]))
		}
	}
	p.Run(100 * limit.Millisecond)
	if left := min(askNode(p, 1), askNode(p, 2)); left > 5815 {
		t.Errorf("the other nodes have %d tokens left, want 5800 and the refill", left)
	}
}

// askNode returns how many tokens a client has left, according to one node.
func askNode(p *pool, node int) limit.Amount {
	return ask(p.nodes[node], p.Now(), costing(0)).Verdict.Remaining
}
