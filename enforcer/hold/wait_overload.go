package hold

import (
	"cmp"
	"maps"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file has what a queue does if it cannot serve all requests. Package queueing has the rules, see "Overload" and "A
// full queue" there.

// joinLine adds an Ask to the line of its client. The only request of a newcomer, or of any client of a rate, also joins a crowd.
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

// loser returns the Ask that loses its place if the last one is one too many.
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

// excessNewcomers returns the newcomers of a client's priority and weight if they have more than their part of the places, or
// else nil. Each of their lines is short, so they would otherwise push out every known client.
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

// standIn returns the Ask that gets the turn of e. That may be another one of its crowd, unless it
// needs more than what is free.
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

// skipLeaving returns the first Ask from a place on whose caller is not about to leave, judging by the last one that has left.
// A caller that leaves while its answer is on the way may never return its slot.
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

// noteLoss notes that a request is lost.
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

// noteDeparture judges a request that has timed out, or whose caller has left. That proves no overload while an older
// request of its line is still patient.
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
		for _, rate := range r.waited.ask.Parts[1:] { // they do not see the end of a request, but one may decide the order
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
