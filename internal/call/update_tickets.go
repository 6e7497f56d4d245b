package call

import (
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// If a limit loses its records, the holds of its tickets move to their owners in package hold. An Update has to find them.

// doubtfulTicket is a ticket whose hold may have moved from its record to package hold, because its limit stopped having
// records.
type doubtfulTicket struct {
	ticket *record.Ticket
	ask    hold.Ask // for the owner that would have it
}

// addTicket adds a ticket to the Update. If the ticket may have become a token hold because its limit lost its records, that
// hold's owner is asked first. If the ticket is older than this node, which then cannot know, both the owner and the record
// get the update.
func (u *Update) addTicket(t *record.Ticket) {
	id := hold.ID(t.ID())
	if u.engine.MayHaveMoved(t) {
		u.toLocate = append(u.toLocate, doubtfulTicket{t, u.askWith(id, u.costOfTicket(t))})
		return
	}
	if u.engine.MayHaveMovedUnseen(t) {
		u.toNotify = append(u.toNotify, doubtfulTicket{t, u.newAsk(id)})
	}
	u.tickets = append(u.tickets, t)
}

func (u *Update) costOfTicket(t *record.Ticket) limit.Amount {
	if cost := u.costOf(hold.ID(t.ID())); cost != keepEstimate {
		return cost
	}
	return t.Estimate()
}

// locate finds out which tickets have become token holds, by sending the settlement or renewal to the nodes that would own those
// holds. The other tickets are added to u.tickets, to be updated in their records. It returns true while an answer is missing.
func (u *Update) locate(now limit.Instant, w Waiter) (pending bool) {
	for _, d := range u.toNotify {
		u.engine.NotifyMovedHold(now, d.ticket, d.ask)
	}
	u.toNotify = nil
	var unanswered []doubtfulTicket
	for _, d := range u.toLocate {
		result, inRecord := u.engine.AskMovedHold(now, d.ticket, d.ask, w)
		switch {
		case result == hold.Waiting:
			unanswered = append(unanswered, d)
		case inRecord:
			u.tickets = append(u.tickets, d.ticket)
		default:
			u.movedResults = append(u.movedResults, result)
		}
	}
	u.toLocate = unanswered
	return u.mustWait()
}

// stepTickets settles or renews the Update's tickets in their records, and returns true while another node still has to answer. A
// renewal first fetches the records, and fails if a ticket is already settled or expired.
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
	for _, t := range u.tickets {
		switch records.StateOf(now, t) {
		case record.Settled:
			return false, ErrHoldSettled
		case record.Expired:
			return false, errTicketExpired
		case record.Open:
		}
	}
	u.queries = u.queries[:0]
	u.renewing = true
	for _, t := range u.tickets {
		u.queries = append(u.queries, records.Renew(now, t, now.Add(u.timeout), w))
	}
	return u.stepTickets(now, w)
}

// Payments returns the settlements whose cost may move between a quota and its credits. It is for simulations.
func (u *Update) Payments() (all []*engine.Payment) {
	for _, q := range u.queries {
		if p, ok := q.(*engine.Payment); ok {
			all = append(all, p)
		}
	}
	return all
}

// awaitQueries checks, without blocking, whether queries to other nodes are still pending. It returns noAnswer if one has
// failed, or is unfinished when the caller gives up by passing a nil w.
func awaitQueries[Q engine.Settlement](queries []Q, w Waiter, noAnswer error) (pending bool, err error) {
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
	for _, t := range u.tickets {
		switch {
		case t.Lapsed(now):
			return errTicketLapsed
		case u.op == hold.Renew:
			u.queries = append(u.queries, u.engine.Records().Fetch(now, t.Key, w))
		default:
			u.queries = append(u.queries, u.engine.Pay(now, t, u.costOfTicket(t), u.isOnly, w))
		}
	}
	return nil
}
