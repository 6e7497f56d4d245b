package call

import (
	"cmp"
	"errors"
	"iter"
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
	watch  stopwatch
	terms

	list   []reservation // those at their owners come first
	noHold bool          // see Holds

	queries  []*record.Query // one for each reservation in a record
	renewing bool            // these reservations are open, and the queries have their new deadline
	attempt  int             // for the first reservation, see askOwner
}

// terms say what an Update does.
type terms struct {
	op      hold.Op
	timeout limit.Span   // of a renewal
	cost    limit.Amount // of a settlement: a result of realCost, or keepEstimate
	costs   ownCosts
}

// ownCosts has the costs of the holds that a settlement does not give its common cost. A ticket has its ID as the key.
type ownCosts map[hold.ID]limit.Amount

// keepEstimate is the cost that leaves the reserved tokens charged.
const keepEstimate limit.Amount = -1

// reservation is one hold, slot or ticket of an Update.
type reservation struct {
	place  place
	ticket *record.Ticket // nil at an owner
	ask    hold.Ask       // zero if it was in its record from the start
	result hold.Result    // of the ask
}

// place is where a reservation is kept. The hold of a ticket moves to an owner when its limit loses its records.
type place uint8

const (
	atOwner        place = iota // in package hold
	inRecord                    // in package record
	mayBeUnseen                 // treated as in its record, but the owner is told too
	mayHaveMoved                // the owner has to say first whether it has the hold
	answeredAsHold              // the owner has not sent it back to its record
)

// NewSettle returns the Update for a caller's settlement. A cost of 0 is how callers return a slot, so it cancels only
// a hold without one. Random identifies the call, so that it takes effect only once.
func NewSettle(e *engine.Engine, holds Holds, cost limit.Amount, random uint64) *Update {
	return newSettle(e, holds, holds.callerCost(cost), nil, random)
}

func newSettle(e *engine.Engine, holds Holds, cost limit.Amount, costs ownCosts, random uint64) *Update {
	return newUpdate(e, holds, terms{op: hold.Settle, cost: cost, costs: costs}, random)
}

// callerCost returns what the cost that a caller has sent means.
func (h Holds) callerCost(cost limit.Amount) limit.Amount {
	if cost == 0 && h.slots > 0 {
		return keepEstimate
	}
	return realCost(cost)
}

// realCost returns the nearest cost that can replace the reserved tokens. A cost of 0 refunds all of them.
func realCost(cost limit.Amount) limit.Amount { return min(max(0, cost), decide.MaxFixedRequests) }

// NewRenew returns an Update that makes holds last for a timeout from now. Random is as for NewSettle.
func NewRenew(e *engine.Engine, holds Holds, timeout limit.Span, random uint64) *Update {
	return newUpdate(e, holds, terms{op: hold.Renew, timeout: timeout}, random)
}

func newUpdate(e *engine.Engine, holds Holds, t terms, random uint64) *Update {
	u := &Update{engine: e, terms: t, noHold: holds.noHold, list: make([]reservation, 0, len(holds.ids)+len(holds.tickets))}
	next := func(id hold.ID) hold.Ask {
		ask := hold.Ask{Op: t.op, Timeout: t.timeout, Cost: t.costOf(id)}
		if ask.Cost == keepEstimate {
			ask = hold.KeepEstimate()
		}
		ask.Hold, ask.Number = id, random|2 // each needs its own, and 0 and 1 are reserved
		random += 4
		return ask
	}
	for _, id := range holds.ids {
		u.list = append(u.list, reservation{place: atOwner, ask: next(id)})
	}
	for _, ticket := range holds.tickets {
		r := reservation{place: inRecord, ticket: &ticket}
		if e.MayHaveMoved(r.ticket) {
			r.place, r.ask = mayHaveMoved, next(hold.ID(ticket.ID()))
		} else if e.MayHaveMovedUnseen(r.ticket) {
			r.place, r.ask = mayBeUnseen, next(hold.ID(ticket.ID()))
		}
		u.list = append(u.list, r)
	}
	return u
}

func (t *terms) costOf(id hold.ID) limit.Amount {
	if cost, ok := t.costs[id]; ok {
		return realCost(cost)
	}
	return t.cost
}

// at yields the reservations at a place.
func (u *Update) at(p place) iter.Seq2[int, *reservation] {
	return func(yield func(int, *reservation) bool) {
		for i := range u.list {
			if u.list[i].place == p && !yield(i, &u.list[i]) {
				return
			}
		}
	}
}

func (u *Update) has(p place) bool {
	return slices.ContainsFunc(u.list, func(r reservation) bool { return r.place == p })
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
	if pending = u.locate(now, w); !pending {
		pending, err = u.stepTickets(now, w)
	}
	for i, r := range u.at(atOwner) {
		if r.result == hold.Waiting {
			r.result = u.askOwner(now, r.ask, i == 0 && !u.noHold, w)
			pending = pending || r.result == hold.Waiting
		}
	}
	if pending {
		return true, nil
	}
	return false, cmp.Or(err, u.errorOfOwners())
}

// locate finds out which tickets are still in their records.
func (u *Update) locate(now limit.Instant, w Waiter) (pending bool) {
	for _, r := range u.at(mayBeUnseen) {
		u.engine.NotifyMovedHold(now, r.ticket, r.ask)
		r.place = inRecord
	}
	var answered []reservation // they go to the end, so the first answer decides the error
	u.list = slices.DeleteFunc(u.list, func(r reservation) bool {
		if r.place != mayHaveMoved {
			return false
		}
		result, stayed := u.engine.AskMovedHold(now, r.ticket, r.ask, w)
		if r.place, r.result = answeredAsHold, result; stayed {
			r.place = inRecord
		}
		if result != hold.Waiting {
			answered = append(answered, r)
		}
		return result != hold.Waiting
	})
	u.list = append(u.list, answered...)
	return u.mustWait()
}

// errorOfOwners returns the error that the answers of the owners amount to. A slot may have ended early, and a ticket counts
// even after its deadline. The update takes effect then, so only a missing answer is an error.
func (u *Update) errorOfOwners() (err error) {
	holdsDecide := !u.has(inRecord) || u.op == hold.Renew
	for _, r := range u.at(answeredAsHold) {
		if err == nil || r.result == hold.NoAnswer {
			err = errorOf(u.op, r.result)
		}
	}
	if !holdsDecide && !errors.Is(err, ErrNoAnswer) {
		err = nil
	}
	for i, r := range u.at(atOwner) {
		if i == 0 && holdsDecide && !u.noHold || r.result == hold.NoAnswer {
			err = cmp.Or(err, errorOf(u.op, r.result))
		}
	}
	return err
}

// askOwner performs an Ask. The owner may lack the hold of tokens if another node has granted it alone. So a
// settlement that gets Unknown has the owner search, by a renewal that changes nothing, and is repeated if the hold arrives.
func (u *Update) askOwner(now limit.Instant, r hold.Ask, hasTokens bool, w Waiter) hold.Result {
	if !hasTokens || r.Op != hold.Settle {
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
	if u.op != hold.Renew || u.renewing {
		return false, nil
	}
	records := u.engine.Records()
	for _, r := range u.at(inRecord) {
		switch records.StateOf(now, r.ticket) {
		case record.Settled:
			return false, ErrHoldSettled
		case record.Expired:
			return false, errTicketExpired
		case record.Open:
		}
	}
	u.queries, u.renewing = u.queries[:0], true
	for _, r := range u.at(inRecord) {
		u.queries = append(u.queries, records.Renew(now, r.ticket, now.Add(u.timeout), w))
	}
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
	for _, r := range u.at(inRecord) {
		t, cost := r.ticket, u.costOf(hold.ID(r.ticket.ID()))
		if cost == keepEstimate {
			cost = t.Estimate()
		}
		switch {
		case t.Lapsed(now):
			return errTicketLapsed
		case u.op == hold.Renew:
			u.queries = append(u.queries, u.engine.Records().Fetch(now, t.Key, w))
		default:
			u.queries = append(u.queries, u.engine.SettleTicket(now, t, cost, w))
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
func (u *Update) mustWait() bool { return u.has(mayHaveMoved) }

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
