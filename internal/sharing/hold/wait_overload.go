package hold

import (
	"cmp"
	"maps"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file has what a queue does if it cannot serve all requests. Package queueing has the rules, see "Overload" and "A
// full queue" there.

// joinLine adds an Ask to the line of its client.
//
// If clients share the limit, a client's only waiting request may also join a crowd: a common line for such requests of many
// clients, which the queue can reorder in an overload. At a rate, that applies to any client without a minimum. For slots, the
// client must also be a newcomer, which means that it has had no turn recently.
func (n *Node) joinLine(q *queue, e *queued) {
	client := e.client()
	if q.order == nil {
		q.lines.Push(client.Key, fair.Class{}, &e.place)
		return
	}
	class := q.order.Class(client.Variant)
	q.lines.Push(client.Key, class, &e.place)
	line := e.place.Line()
	switch {
	case class.Minimum > 0:
		q.lines.Spare(line, n.isWithinMinimum(q, line))
	case line.Len == 1 && (!q.hasSlots() || q.order.IsNewcomer(client.Key)):
		e.crowd = q.crowdOf(client)
		e.inCrowd.Since = e.place.Since
		e.inCrowd.Value = e
		q.crowds.Push(e.crowd, class, &e.inCrowd)
	case line.Len == 2: // it has a line of its own now
		q.crowds.Remove(&line.Oldest.Value.inCrowd)
		q.crowds.Remove(&line.Newest.Value.inCrowd)
	}
}

// crowdOf returns the key of a crowd. Each priority and weight has one for newcomers, and one for other clients.
func (q *queue) crowdOf(client estimate.ID) limit.Key {
	return crowdKey(q.order.Class(client.Variant), q.order.IsNewcomer(client.Key))
}

func crowdKey(class fair.Class, isNew bool) limit.Key {
	return limit.Key{Hi: uint64(class.Priority)<<1 | bit(isNew), Lo: uint64(class.Weight)}
}

// isWithinMinimum reports whether a client's minimum covers all its waiting requests. A minimum rate covers one request, plus
// as many as it pays for in a second.
func (n *Node) isWithinMinimum(q *queue, line *queueing.Line[*queued]) bool {
	e := line.Newest.Value
	switch minimum := q.order.Class(e.client().Variant).Minimum; {
	case minimum == 0:
		return false
	case q.hasSlots():
		return float64(n.slotsOf(q, e.client().Key)+line.Len) <= minimum
	default:
		return float64(line.Len-1)*float64(q.amountOf(&e.ask)) <= minimum
	}
}

// loser returns the Ask to push out when the queue overflows. last is the Ask that has just joined.
func (q *queue) loser(last *queued) *queued {
	line := q.lines.Yielding(&last.place)
	if q.keepsArrivalOrder() {
		return line.Newest.Value
	}
	e := line.Oldest.Value // its caller is the first to leave
	if crowd := cmp.Or(q.excessNewcomers(e.client()), e.inCrowd.Line()); crowd != nil {
		return crowd.Oldest.Value
	}
	return e
}

// excessNewcomers returns the crowd of newcomers that have the same priority and weight as client, if that crowd takes up more
// than queueing.MaxNewcomersPart of the queue. Otherwise it returns nil. A full queue drops from its longest line, and each
// newcomer's line is short. So without this check, newcomers would push out every known client.
func (q *queue) excessNewcomers(client estimate.ID) *queueing.Line[*queued] {
	if q.order == nil {
		return nil
	}
	crowd := q.crowds.Of(crowdKey(q.order.Class(client.Variant), true))
	if crowd == nil || float64(crowd.Len) <= queueing.MaxNewcomersPart*float64(q.lines.Len()) {
		return nil
	}
	return crowd
}

// standIn returns the Ask to serve when it is the turn of e. That is usually e, but it may be a later Ask if the caller of e is
// about to leave. It may also be another Ask in the crowd of e, unless that Ask needs more slots or tokens than are free.
func (q *queue) standIn(now limit.Instant, e *queued, free limit.Amount) *queued {
	place := &e.inCrowd
	switch {
	case place.Line() == nil:
		return q.skipLeaving(now, &e.place)
	case place.GoesLast():
		place = place.Line().Next()
	}
	other := q.skipLeaving(now, place)
	if other == e || q.amountOf(&other.ask) > free || !q.order.Trade(now, e.client().Key, other.client().Key) {
		return e
	}
	return other
}

// skipLeaving walks a line, starting at first, and returns the first Ask whose caller is not about to give up. A caller counts
// as about to give up if it has waited about as long as the last caller that did. A caller that leaves while its answer is on
// the way may never return its slot.
func (q *queue) skipLeaving(now limit.Instant, first *queueing.Place[*queued]) *queued {
	if !q.hasSlots() || q.leavingAge == 0 {
		return first.Value
	}
	place := first
	for skipped := 0; place != nil && skipped < maxSkipped; skipped++ {
		if left := q.leavingAge - now.Sub(place.Since); max(left, -left) > leavingMargin {
			return place.Value
		}
		place = place.Newer()
	}
	return first.Value
}

// noteLoss counts a request as lost, for example because it timed out or its caller left. Lasting losses begin an overload
// period, see "Overload" in package queueing.
func (n *Node) noteLoss(now limit.Instant, e *queued) {
	q := e.supply.queue
	if q.keepsArrivalOrder() {
		return
	}
	q.lines.NoteLoss(now, e.client().Key, e.place.Since)
	if e.crowd != (limit.Key{}) {
		q.crowds.NoteLoss(now, e.crowd, e.place.Since)
	}
	n.noteClient(e.client())
}

// noteSuccess notes that a request was served in time. e is nil if it has not waited.
func (q *queue) noteSuccess(now limit.Instant, client limit.Key, e *queued) {
	if e == nil {
		q.lines.NoteSuccess(client, now)
		return
	}
	q.lines.NoteSuccess(client, e.place.Since)
	q.crowds.NoteSuccess(e.crowd, e.place.Since)
}

// noteDeparture handles a request that has timed out, or whose caller has left, and decides whether it counts as a loss. It does
// not count while an older request in its line is still willing to wait, because it is then no sign of overload.
func (n *Node) noteDeparture(now limit.Instant, e *queued) {
	e.supply.queue.leavingAge = now.Sub(e.place.Since)
	if e.status == inLine && !e.inCrowd.Leads() {
		e.crowd = limit.Key{}
	}
	if e.place.Leads() || e.hadTurn {
		n.noteLoss(now, e)
	}
}

// noteSettledSlot tells the queue of a slot whether its request has got an answer.
func (n *Node) noteSettledSlot(now limit.Instant, r *hold, remark Remark) {
	if !r.slot || len(r.parts) == 0 {
		return
	}
	client := r.parts[0].Counter
	switch q := n.byLimit[client.Limit]; {
	case q == nil:
	case remark == 0:
		q.noteSuccess(now, client.Key, r.waited)
	case (remark == Unanswered || remark == Abandoned) && r.waited != nil:
		n.unanswered[client.Limit]++
		n.noteLoss(now, r.waited)
		// Tell the queues of the request's shared rates too. They do not see how a request ends, but one of them may be the
		// queue that decides the order in which requests are served.
		for _, rate := range r.waited.ask.Parts[1:] {
			age := now.Sub(r.waited.place.Since)
			if !n.tellOwner(rate.Counter.Limit, appendLoss(n.message[:0], n.nextNotice(), rate, age)) {
				n.receiveLoss(now, rate.Counter, age)
			}
		}
	}
}

func (n *Node) receiveLoss(now limit.Instant, client estimate.ID, age limit.Span) {
	if q := n.byLimit[client.Limit]; q != nil && q.SharedRate != nil {
		q.lines.NoteLoss(now, client.Key, now.Add(-age))
		if q.lines.Of(client.Key) == nil {
			q.crowds.NoteLoss(now, q.crowdOf(client), now.Add(-age))
		}
		n.noteClient(client)
	}
}

// LeftUnanswered returns for each limit ID how many callers have got a slot here after a wait, and then left before their response.
func (n *Node) LeftUnanswered() map[uint64]uint64 { return maps.Clone(n.unanswered) }
