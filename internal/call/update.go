package call

import (
	"cmp"
	"errors"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// updateTimeout is how long a caller waits while the pool replaces the owner of its hold or count.
const updateTimeout = 2 * limit.Second

// The errors of an Update. Each front end maps them to its own status codes.
var (
	ErrHoldSettled = errors.New("the hold is settled: reserve again")
	ErrHoldExpired = errors.New("the hold has expired, and its tokens have returned unless it had keepEstimate: send the missing cost with POST /v1/check/DOMAIN, and use a longer timeout")
	ErrHoldUnknown = errors.New("there is no such hold: it ended long ago, or never existed")
	ErrNoAnswer    = errors.New("the enforcer that keeps the hold does not answer: try again")

	errTicketExpired = expiredHold("the hold has expired: settle it anyway, and use a longer timeout")
	errTicketLapsed  = expiredHold("the hold is more than 24 hours old: send the cost with POST /v1/check/DOMAIN")
)

// expiredHold is an ErrHoldExpired with other advice.
type expiredHold string

func (e expiredHold) Error() string { return string(e) }
func (expiredHold) Unwrap() error   { return ErrHoldExpired }

// Update is the Operation that settles or renews the holds of one request. Create one with NewSettle or NewRenew.
type Update struct {
	engine *engine.Engine
	watch  stopwatch
	terms

	numbers askNumbers
	isOnly  bool // no caller has the holds, so no other Update settles them

	owned []ownedHold // see update_owners.go

	// See update_tickets.go.
	tickets      []*record.Ticket    // that are in their records
	queries      []engine.Settlement // one for each of those
	renewing     bool                // the tickets are open, and the queries have their new deadline
	toLocate     []doubtfulTicket    // their owners have to answer before anything is written to a record
	toNotify     []doubtfulTicket    // they are among the tickets, and their owners are told in case that is wrong
	movedResults []hold.Result       // of the tickets that their owners have
}

// terms say what an Update does.
type terms struct {
	op      hold.Op
	timeout limit.Span   // of a renewal
	cost    limit.Amount // of a settlement: a result of realCost, or keepEstimate
	costs   ownCosts
}

// ownCosts has the costs of the holds that are settled individually, by the ID of the hold or ticket. All other holds get the
// settlement's common cost.
type ownCosts map[hold.ID]limit.Amount

// keepEstimate is the cost that leaves the reserved tokens charged.
const keepEstimate limit.Amount = -1

// NewSettle returns the Update that settles holds with the cost that a caller has sent. The argument random identifies the call,
// so that it takes effect only once.
func NewSettle(e *engine.Engine, holds Holds, cost limit.Amount, random uint64) *Update {
	return newSettle(e, holds, realCost(cost), nil, random)
}

func newSettle(e *engine.Engine, holds Holds, cost limit.Amount, costs ownCosts, random uint64) *Update {
	return newUpdate(e, holds, terms{op: hold.Settle, cost: cost, costs: costs}, random)
}

// realCost clamps a cost to the range that a settlement accepts. A cost of 0 refunds all reserved tokens.
func realCost(cost limit.Amount) limit.Amount { return min(max(0, cost), decide.MaxFixedRequests) }

// NewRenew returns an Update that makes holds last for a timeout from now. The argument random identifies the call, so that it
// takes effect only once.
func NewRenew(e *engine.Engine, holds Holds, timeout limit.Span, random uint64) *Update {
	return newUpdate(e, holds, terms{op: hold.Renew, timeout: timeout}, random)
}

func newUpdate(e *engine.Engine, holds Holds, t terms, random uint64) *Update {
	u := &Update{engine: e, terms: t, numbers: askNumbers(random), owned: make([]ownedHold, 0, len(holds.tokens)+len(holds.slots))}
	for i, id := range holds.tokens {
		u.owned = append(u.owned, ownedHold{ask: u.newAsk(id), isMain: i == 0})
	}
	for _, id := range holds.slots {
		u.owned = append(u.owned, ownedHold{ask: u.newAsk(id)})
	}
	for _, ticket := range holds.tickets {
		u.addTicket(&ticket)
	}
	return u
}

func (t *terms) costOf(id hold.ID) limit.Amount {
	if cost, ok := t.costs[id]; ok {
		return realCost(cost)
	}
	return t.cost
}

// settleRevised settles the holds whose estimates this node has revised. Their owners only have to end them.
func (u *Update) settleRevised(now limit.Instant, holds []engine.ResponseHold) {
	for i := range holds {
		h := &holds[i]
		if !u.engine.SettleRevised(now, h, u.costOf(h.ID)) {
			continue
		}
		at := slices.IndexFunc(u.owned, func(o ownedHold) bool { return o.ask.Hold == h.ID })
		u.owned[at].ask = u.askWith(h.ID, keepEstimate)
	}
}

// deferCosts handles a response that a model goes on computing in the background. Where possible, it records the cost of each
// hold as an estimate under the response's ID, for a later request to replace. The hold itself is then settled with 0.
func (u *Update) deferCosts(now limit.Instant, holds []engine.ResponseHold, id string) {
	for i := range holds {
		if h := &holds[i]; h.IsTicket && !u.mustWait() && u.engine.Defer(now, h, id, u.costs[h.ID]) {
			u.costs[h.ID] = 0
		}
	}
}

// Step sends the settlement or renewal for each hold, and collects the answers. It is pending while another node still has to
// answer; w is then woken for the next step.
func (u *Update) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	u.watch.start(now)
	pending = u.locate(now, w)
	if !pending {
		pending, err = u.stepTickets(now, w)
	}
	for i := range u.owned {
		if h := &u.owned[i]; h.result == hold.Waiting {
			h.result = u.askOwner(now, h, w)
			pending = pending || h.result == hold.Waiting
		}
	}
	if pending {
		return true, nil
	}
	return false, cmp.Or(err, u.errorOfOwners())
}

// Timeout returns how much longer to wait for other nodes to confirm the settlement or renewal.
func (u *Update) Timeout(now limit.Instant) limit.Span { return u.watch.remaining(now, updateTimeout) }

// Expire stops waiting, and returns an error if the update has failed or is unconfirmed. The engine keeps trying, so the
// update may still take effect.
func (u *Update) Expire(now limit.Instant) error {
	_, err := u.Step(now, nil)
	return err
}

// Send starts the update, and does not wait for its result.
func (u *Update) Send(now limit.Instant) { _ = u.Expire(now) }

// mustWait reports whether the Update must be run to its end, because Send could lose a cost. That is so until it knows, for
// each ticket, whether the hold is still in its record or has moved to package hold.
func (u *Update) mustWait() bool { return len(u.toLocate) > 0 }

// Cancel stops waiting for the result. The update is still sent, because the cost is real even if the caller has left.
func (u *Update) Cancel(now limit.Instant) { u.Send(now) }

func errorOf(op hold.Op, result hold.Result) error {
	switch {
	case result == hold.Done, result == hold.Settled && op == hold.Settle:
		return nil
	case result == hold.Settled:
		return ErrHoldSettled
	case result == hold.Expired:
		return ErrHoldExpired
	case result == hold.Unknown:
		return ErrHoldUnknown
	}
	return ErrNoAnswer
}
