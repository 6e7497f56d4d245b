package lease

import (
	"slices"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// parameters draws a limit of any algorithm that can be used up within seconds.
func parameters(t *rapid.T) decide.Params {
	requests := limit.Amount(rapid.IntRange(1, 200).Draw(t, "requests"))
	per := limit.Span(rapid.SampledFrom([]int64{100, 1000, 7000}).Draw(t, "per")) * limit.Millisecond
	var p decide.Params
	var err error
	switch rapid.SampledFrom([]decide.Algorithm{decide.Bucket, decide.Bucket, decide.Sliding, decide.Fixed, decide.CalendarFixed}).Draw(t, "algorithm") {
	case decide.Sliding:
		p, err = decide.SlidingWindow(requests, per)
	case decide.Fixed:
		p, err = decide.FixedWindow(requests, per)
	case decide.CalendarFixed:
		p, err = decide.CalendarWindow(requests, decide.Day)
	default:
		p, err = decide.TokenBucket(requests, per, limit.Amount(rapid.IntRange(1, 200).Draw(t, "burst")))
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// exchange is one ledger, the holders of its leases, and the messages between them. Each holder
// has its own clock.
type exchange struct {
	params      decide.Params
	now         limit.Instant // by the owner's clock
	ledger      *ledger       // of the present owner
	owner       int32
	holders     []*holder
	clockOffset []limit.Span // of each holder, to now
	generations atomic.Uint32
	asks        []sentAsk
	grants      []sentGrant
	limiter     decide.State // one limiter that gets the same requests
	used        limit.Amount // by all nodes
}

type sentAsk struct {
	from, to int32
	ask      Ask
}

type sentGrant struct {
	to    int32
	grant Grant
}

func newExchange(t *rapid.T, p decide.Params) *exchange {
	// Start just before midnight, so that a calendar day ends during the test.
	x := &exchange{params: p, now: limit.Instant(20_000*limit.Day - limit.Second), owner: 100}
	x.ledger = &ledger{params: &x.params, startedAt: x.now}
	for i := range rapid.IntRange(1, 4).Draw(t, "holders") {
		x.clockOffset = append(x.clockOffset, limit.Span(rapid.Int64Range(-1e12, 1e12).Draw(t, "clock")))
		x.holders = append(x.holders, nil)
		x.restart(i)
	}
	return x
}

func (x *exchange) restart(i int) {
	x.holders[i] = &holder{params: &x.params}
	x.holders[i].registerWith(x.clock(i), x.owner, &x.generations)
}

func (x *exchange) clock(i int) limit.Instant { return x.now.Add(x.clockOffset[i]) }

// admitted charges the limiter, and fails if it had too few tokens.
func (x *exchange) admitted(t *rapid.T, cost limit.Amount) {
	x.limiter = x.params.Debit(x.limiter, x.now, cost)
	x.used += cost
	if used := x.params.Used(x.limiter, x.now); used > x.params.Burst() {
		t.Fatalf("%d tokens are used, the burst is %d", used, x.params.Burst())
	}
}

func (x *exchange) take(t *rapid.T) {
	i := rapid.IntRange(0, len(x.holders)-1).Draw(t, "holder")
	cost := limit.Amount(rapid.IntRange(0, 5).Draw(t, "cost"))
	h := x.holders[i]
	h.registerWith(x.clock(i), x.owner, &x.generations)
	x.followView(i)
	switch h.take(x.clock(i), cost) {
	case Admitted:
		x.admitted(t, cost)
	case Pending:
		h.wait(noWaiter{}, cost)
	}
}

// followView ends a long lease of an earlier view, as Take does. Each owner has its own view.
func (x *exchange) followView(i int) {
	if h := x.holders[i]; h.lastAsk.epoch != uint32(x.owner) {
		h.endLong(x.clock(i))
	}
}

type noWaiter struct{}

func (noWaiter) Wake() {}

// undo charges a request and refunds it, as if another limit had denied it.
func (x *exchange) undo(t *rapid.T) {
	i := rapid.IntRange(0, len(x.holders)-1).Draw(t, "holder")
	cost := limit.Amount(rapid.IntRange(1, 5).Draw(t, "cost"))
	x.followView(i)
	if h := x.holders[i]; h.take(x.clock(i), cost) == Admitted {
		generation := h.lease.generation
		if rapid.Bool().Draw(t, "reported in between") {
			x.asks = append(x.asks, sentAsk{int32(i), h.lease.owner, h.newAsk(x.clock(i))})
		}
		h.undo(x.clock(i), generation, cost)
	}
}

func (x *exchange) takeAtOwner(t *rapid.T) {
	if cost := limit.Amount(rapid.IntRange(0, 5).Draw(t, "cost")); x.ledger.take(x.now, cost) {
		x.admitted(t, cost)
	}
}

func (x *exchange) sendAsk(t *rapid.T) {
	i := rapid.IntRange(0, len(x.holders)-1).Draw(t, "holder")
	h := x.holders[i]
	h.registerWith(x.clock(i), x.owner, &x.generations)
	a := h.newAsk(x.clock(i))
	h.lastAsk.epoch = uint32(x.owner)
	a.Demand = rapid.SampledFrom([]float64{0, 1, 100, 1e5}).Draw(t, "demand")
	x.asks = append(x.asks, sentAsk{int32(i), x.owner, a})
}

// receiveAsk passes any earlier Ask to the owner. It may arrive again later.
func (x *exchange) receiveAsk(t *rapid.T) {
	if len(x.asks) == 0 {
		return
	}
	at := rapid.IntRange(0, len(x.asks)-1).Draw(t, "Ask")
	s := x.asks[at]
	if rapid.Bool().Draw(t, "once") {
		x.asks = slices.Delete(x.asks, at, at+1)
	}
	if s.to != x.owner {
		return
	}
	if g, ok := x.ledger.answer(x.now, s.from, &s.ask); ok {
		if x.params.Algorithm() == decide.Bucket {
			x.ledger.extend(x.now, x.ledger.balance(s.from), &s.ask, &g, rapid.SampledFrom([]limit.Amount{0, 3, 12}).Draw(t, "long share"))
		}
		x.grants = append(x.grants, sentGrant{s.from, g})
	}
}

// receiveGrant passes any earlier Grant to its holder. It may arrive again later.
func (x *exchange) receiveGrant(t *rapid.T) {
	if len(x.grants) == 0 {
		return
	}
	at := rapid.IntRange(0, len(x.grants)-1).Draw(t, "Grant")
	s := x.grants[at]
	if rapid.Bool().Draw(t, "once") {
		x.grants = slices.Delete(x.grants, at, at+1)
	}
	x.holders[s.to].receiveGrant(x.clock(int(s.to)), &s.grant)
}

func (x *exchange) wait(t *rapid.T) {
	x.now = x.now.Add(limit.Span(rapid.OneOf(rapid.Int64Range(0, 20), rapid.Int64Range(0, 3000)).Draw(t, "milliseconds")) * limit.Millisecond)
}

// recall passes a Recall to any holder. It may be late, repeated, or cross an Ask.
func (x *exchange) recall(t *rapid.T) {
	i := rapid.IntRange(0, len(x.holders)-1).Draw(t, "holder")
	x.holders[i].giveBack(x.clock(i))
}

func (x *exchange) contend(*rapid.T) { x.ledger.noteDenial(x.now, 0) }

// changeOwner makes another node the owner, with a copy of the ledger. Holders notice at their
// next Ask.
func (x *exchange) changeOwner(t *rapid.T) {
	if rapid.IntRange(0, 3).Draw(t, "rarely") > 0 {
		return
	}
	next := &ledger{params: &x.params}
	copied := x.ledger.summary(x.now)
	x.wait(t) // for the message
	next.restore(x.now, copied)
	x.wait(t) // without an owner
	next.activate(x.now)
	x.owner++
	x.ledger = next
}

// All nodes together never admit more than one limiter. That holds if messages are lost,
// repeated, late or out of order, if holders restart, and if the owner changes.
func TestNoOrderOfFramesAdmitsTooMuch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := newExchange(t, parameters(t))
		t.Repeat(map[string]func(*rapid.T){
			"take": x.take, "take again": x.take, "take at the owner": x.takeAtOwner, "undo": x.undo,
			"send an Ask": x.sendAsk, "receive an Ask": x.receiveAsk, "receive another Ask": x.receiveAsk,
			"receive a Grant": x.receiveGrant, "receive another Grant": x.receiveGrant,
			"wait": x.wait, "change the owner": x.changeOwner, "recall": x.recall, "contend": x.contend,
			"restart": func(t *rapid.T) {
				if rapid.IntRange(0, 5).Draw(t, "rarely") == 0 {
					x.restart(rapid.IntRange(0, len(x.holders)-1).Draw(t, "holder"))
				}
			},
			"": func(t *rapid.T) {
				sum := limit.Amount(0)
				for i := range x.ledger.balances {
					sum += x.ledger.balances[i].leased()
				}
				if sum != x.ledger.leased {
					t.Fatalf("%d tokens are leased, but the balances have %d", x.ledger.leased, sum)
				}
			},
		})
	})
}

// If all messages arrive, the ledger has exactly the tokens that are used and held. Tokens get
// lost only when leases end, or when a charge is undone after it was reported.
func TestTheLedgerIsExactWhenAllMessagesArrive(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, _ := decide.TokenBucket(1, limit.Hour, 300)
		x := newExchange(t, p)
		begin := x.now
		t.Repeat(map[string]func(*rapid.T){
			"take": x.take, "take again": x.take, "take at the owner": x.takeAtOwner,
			"send an Ask": x.sendAsk, "receive an Ask": x.receiveAsk, "receive a Grant": x.receiveGrant, "recall": x.recall,
			"wait": func(*rapid.T) { x.now = x.now.Add(limit.Millisecond) },
		})
		if x.now.Sub(begin) > Term/2 {
			t.Skip("leases have ended")
		}
		held := limit.Amount(0)
		for i, h := range x.holders {
			h.lease.expiresAt = max(h.lease.expiresAt, x.clock(i).Add(1)) // a holder without a lease yet
			a := h.newAsk(x.clock(i))
			a.Want = 0
			a.Demand = 0
			g, ok := x.ledger.answer(x.now, int32(i), &a)
			if !ok {
				t.Fatal("the owner does not answer the last Ask")
			}
			h.receiveGrant(x.clock(i), &g)
			held += h.lease.held()
		}
		if used := x.params.Used(x.ledger.state, x.now); used != x.used || held != x.ledger.leased {
			t.Fatalf("%d tokens are used and %d leased, want %d and %d", used, x.ledger.leased, x.used, held)
		}
	})
}

// answer applies an Ask and returns the grant, as an owner does for a counter without a record.
func (l *ledger) answer(now limit.Instant, node int32, a *Ask) (g Grant, ok bool) {
	b, _, _ := l.report(now, node, a)
	if b == nil {
		return Grant{}, false
	}
	return l.respond(now, b, a), true
}
