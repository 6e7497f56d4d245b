package hold

import "github.com/sluice-dev/sluice/internal/limit"

// This file estimates what the queue of a limit in mode Shadow would do. Its requests don't wait, so they take slots beyond
// the limit. Those stand for the queue.

// lengths estimates how long requests take.
type lengths struct {
	average   float64       // in nanoseconds; 0 before the first end
	lastEndAt limit.Instant // or when the requests began to exceed the slots, if that is later
}

func (l *lengths) add(now limit.Instant, length limit.Span) {
	const samples = 16
	if l.average == 0 {
		l.average = float64(length)
	}
	l.average += (float64(length) - l.average) / samples
	l.lastEndAt = now
}

// wouldBeServed estimates whether a Take would have got its slot in time if its limit were enforced and not in mode Shadow.
// The slots in use beyond the limit stand for the requests ahead of it in the queue. The result is false for other modes.
func (n *Node) wouldBeServed(now limit.Instant, a *Ask) bool {
	if a.couldWait == 0 || len(a.Parts) == 0 {
		return false
	}
	client := a.Parts[0].Counter
	q := n.queueOf(client.Limit)
	if q == nil || !q.Shadow {
		return false
	}
	place := limit.Amount(n.slots[a.Hold.Hi].inUse) + 1 - a.Most
	if place <= 0 {
		q.lengths.lastEndAt = now
		return true
	}
	if capacity := n.capacities[q.limit]; capacity != nil && n.sharesOf(q.limit).IsBelowPart(capacity, client.Key, client.Variant) {
		place = 1 // it would get the next slot
	}
	pause := max(q.lengths.average/float64(a.Most), float64(now.Sub(q.lengths.lastEndAt))) // between two ends
	return place <= limit.Amount(q.Requests) && float64(place)*pause <= float64(a.couldWait)
}
