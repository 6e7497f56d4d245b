package call

import (
	"errors"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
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
	holds  Holds
	watch  stopwatch

	template hold.Ask
	costs    ownCosts
	requests []hold.Ask
	results  []hold.Result // by position in requests
	attempt  int           // for the first request, see ask

	moved    []movedTicket // still waiting for an answer; those that have not moved return to holds.tickets
	movedErr error
	unseen   []movedTicket // also in holds.tickets, see engine.Engine.MayHaveMovedUnseen

	queries  []*record.Query // by position in holds.tickets
	renewing bool            // the tickets are open, and the queries have their new deadline
}

// ownCosts has the costs of the holds that a settlement does not give its common cost. A ticket has its ID as the key.
type ownCosts map[hold.ID]limit.Amount

// movedTicket is a ticket for engine.Engine.AskMovedHold.
type movedTicket struct {
	record.Ticket
	ask hold.Ask
}

// NewSettle returns the Update for a caller's settlement. A cost of 0 is how callers return a slot, so it cancels only
// a hold without one. Random identifies the call, so that it takes effect only once.
func NewSettle(e *engine.Engine, holds Holds, cost limit.Amount, random uint64) *Update {
	return newUpdate(e, holds, holds.callerCost(cost), nil, random)
}

// callerCost returns the request for the cost that a caller has sent.
func (h Holds) callerCost(cost limit.Amount) hold.Ask {
	if cost == 0 && h.slots > 0 {
		return hold.KeepEstimate()
	}
	return realCost(cost)
}

// realCost returns the request that replaces the reserved tokens by a cost. With 0 it refunds all of them.
func realCost(cost limit.Amount) hold.Ask {
	return hold.Ask{Op: hold.Settle, Cost: min(max(0, cost), decide.MaxFixedRequests)}
}

// NewRenew returns an Update that makes holds last for a timeout from now. Random is as for NewSettle.
func NewRenew(e *engine.Engine, holds Holds, timeout limit.Span, random uint64) *Update {
	return newUpdate(e, holds, hold.Ask{Op: hold.Renew, Timeout: timeout}, nil, random)
}

func newUpdate(e *engine.Engine, holds Holds, template hold.Ask, costs ownCosts, random uint64) *Update {
	u := &Update{engine: e, holds: holds, template: template, costs: costs}
	next := func(id hold.ID) hold.Ask {
		ask := u.askFor(id)
		ask.Number = (random + uint64(len(u.requests)+len(u.moved)+len(u.unseen))<<2) | 2 // each needs its own, and 0 and 1 are reserved
		return ask
	}
	for _, id := range holds.ids {
		u.requests, u.results = append(u.requests, next(id)), append(u.results, hold.Waiting)
	}
	u.holds.tickets = slices.DeleteFunc(slices.Clone(holds.tickets), func(t record.Ticket) bool {
		moved := e.MayHaveMoved(&t)
		if moved {
			u.moved = append(u.moved, movedTicket{t, next(hold.ID(t.ID()))})
		} else if e.MayHaveMovedUnseen(&t) {
			u.unseen = append(u.unseen, movedTicket{t, next(hold.ID(t.ID()))})
		}
		return moved
	})
	return u
}

// askFor returns what the update does to one hold.
func (u *Update) askFor(id hold.ID) hold.Ask {
	ask := u.template
	if cost, ok := u.costs[id]; ok {
		ask = realCost(cost)
	}
	ask.Hold = id
	return ask
}

// deferCosts charges the costs of some holds as the estimates of a response in the background, where that is possible.
func (u *Update) deferCosts(now limit.Instant, holds []engine.ResponseHold, id string) {
	for i := range holds {
		if h := &holds[i]; h.IsTicket && !u.mustWait() && u.engine.Defer(now, h, id, u.costs[h.ID]) {
			u.costs[h.ID] = 0
		}
	}
}

// Step implements Operation.
func (u *Update) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	u.watch.start(now)
	for ; len(u.unseen) > 0; u.unseen = u.unseen[1:] {
		u.engine.NotifyMovedHold(now, &u.unseen[0].Ticket, u.unseen[0].ask)
	}
	if pending = u.stepMoved(now, w); !pending {
		pending, err = u.stepTickets(now, w)
	}
	for i := range u.requests {
		if u.results[i] == hold.Waiting {
			u.results[i] = u.ask(now, i, w)
			pending = pending || u.results[i] == hold.Waiting
		}
	}
	if pending {
		return true, nil
	}
	// A slot may have ended early, and a ticket counts even after its deadline. The update takes effect then.
	holdsDecide := len(u.holds.tickets) == 0 || u.template.Op == hold.Renew
	if err == nil && (holdsDecide || errors.Is(u.movedErr, ErrNoAnswer)) {
		err = u.movedErr
	}
	firstDecides := holdsDecide && !u.holds.noHold
	for i := 0; err == nil && i < len(u.requests); i++ {
		if i == 0 && firstDecides || u.results[i] == hold.NoAnswer {
			err = errorOf(u.requests[i].Op, u.results[i])
		}
	}
	return false, err
}

// ask performs one of the requests. The owner may lack a reservation that another node has granted without it. So a
// settlement that gets Unknown has the owner search, by a renewal that changes nothing, and is repeated if the hold arrives.
func (u *Update) ask(now limit.Instant, i int, w Waiter) hold.Result {
	r := u.requests[i]
	if i > 0 || u.holds.noHold || r.Op != hold.Settle {
		return u.engine.AskHold(now, r, w)
	}
	attempts := [...]hold.Ask{r, {Op: hold.Renew, Hold: r.Hold, Number: r.Number ^ 1<<63}, r}
	attempts[2].Number ^= 1 << 62
	for ; ; u.attempt++ {
		switch result := u.engine.AskHold(now, attempts[u.attempt], w); {
		case u.attempt == 0 && result == hold.Unknown, u.attempt == 1 && result == hold.Done:
		case result == hold.Full:
			return hold.NoAnswer
		default:
			return result
		}
	}
}

// stepMoved is Step for the tickets whose limits have lost their records.
func (u *Update) stepMoved(now limit.Instant, w Waiter) (pending bool) {
	u.moved = slices.DeleteFunc(u.moved, func(t movedTicket) bool {
		switch result, inRecord := u.engine.AskMovedHold(now, &t.Ticket, t.ask, w); {
		case result == hold.Waiting:
			return false
		case inRecord:
			u.holds.tickets = append(u.holds.tickets, t.Ticket)
		case u.movedErr == nil || result == hold.NoAnswer:
			u.movedErr = errorOf(t.ask.Op, result)
		}
		return true
	})
	return len(u.moved) > 0
}

// stepTickets is Step for the holds in records. A renewal first gets the records, to see that the holds are open.
func (u *Update) stepTickets(now limit.Instant, w Waiter) (pending bool, err error) {
	if u.queries == nil {
		if err := u.startTickets(now, w); err != nil {
			return false, err
		}
	}
	if pending, err := awaitQueries(u.queries, w, ErrNoAnswer); pending || err != nil {
		return pending, err
	}
	if u.template.Op != hold.Renew || u.renewing {
		return false, nil
	}
	records := u.engine.Records()
	for i := range u.holds.tickets {
		switch records.StateOf(now, &u.holds.tickets[i]) {
		case record.Settled:
			return false, ErrHoldSettled
		case record.Expired:
			return false, errTicketExpired
		case record.Open:
		}
	}
	for i := range u.holds.tickets {
		u.queries[i] = records.Renew(now, &u.holds.tickets[i], now.Add(u.template.Timeout), w)
	}
	u.renewing = true
	return u.stepTickets(now, w)
}

// awaitQueries is Step for some queries. It returns noAnswer if one has failed, or if the caller gives up.
func awaitQueries(queries []*record.Query, w Waiter, noAnswer error) (pending bool, err error) {
	for _, q := range queries {
		switch result := q.Result(); {
		case result == record.Waiting && w != nil:
			return true, nil
		case result != record.Done:
			return false, noAnswer
		}
	}
	return false, nil
}

func (u *Update) startTickets(now limit.Instant, w Waiter) error {
	for i := range u.holds.tickets {
		t := &u.holds.tickets[i]
		ask := u.askFor(hold.ID(t.ID()))
		if ask.Timeout > 0 { // see hold.KeepEstimate
			ask.Cost = t.Estimate()
		}
		switch {
		case t.Lapsed(now):
			return errTicketLapsed
		case u.template.Op == hold.Renew:
			u.queries = append(u.queries, u.engine.Records().Fetch(now, t.Key, w))
		default:
			u.queries = append(u.queries, u.engine.SettleTicket(now, t, ask.Cost, w))
		}
	}
	return nil
}

// Timeout implements Operation.
func (u *Update) Timeout(now limit.Instant) limit.Span { return u.watch.remaining(now, updateTimeout) }

// Expire implements Operation. The engine keeps trying, so the update may still take effect.
func (u *Update) Expire(now limit.Instant) error {
	_, err := u.Step(now, nil)
	return err
}

// Send starts the update, and does not wait for its result.
func (u *Update) Send(now limit.Instant) { _ = u.Expire(now) }

// mustWait reports whether Send could lose a cost: an owner has to say first whether a hold has left its record.
func (u *Update) mustWait() bool { return len(u.moved) > 0 }

// Cancel implements Operation. The update is still sent, because the cost is real even if the
// caller has left.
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
