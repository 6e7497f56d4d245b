package fair

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// queue lists the clients that keep being denied their part, or their first slot, in the order of
// their arrival. Without it, busy clients would take each returned slot before a client that waits
// for Retry-After asks again. So a few free slots are reserved for the head of the queue.
//
// A reserved slot is idle until its client returns. If a client never does, reservations pause for a
// while, so that a stream of such clients cannot keep the slots idle.
type queue struct {
	keys  []limit.Key // at most maxQueue
	pause int         // periods until slots are reserved again
}

// push appends a client, and reports whether there was room.
func (q *queue) push(key limit.Key) bool {
	if len(q.keys) == maxQueue {
		return false
	}
	q.keys = append(q.keys, key)
	return true
}

func (q *queue) remove(key limit.Key) {
	if i := slices.Index(q.keys, key); i >= 0 {
		q.keys = slices.Delete(q.keys, i, i+1)
	}
}

// head returns the clients for which a slot is reserved.
func (q *queue) head(r *Rule) []limit.Key {
	if q.pause > 0 {
		return nil
	}
	return q.keys[:min(len(q.keys), max(1, min(maxReserved, int(r.Total*reservedPart))))]
}

// expire begins a new period, and removes the clients that gave up. Idle says whether a slot is free.
func (q *queue) expire(r *Rule, idle bool, gaveUp func(limit.Key) bool) {
	q.pause = max(0, q.pause-1)
	if idle && slices.ContainsFunc(q.head(r), gaveUp) {
		q.pause = pausePeriods
	}
	q.keys = slices.DeleteFunc(q.keys, gaveUp)
}
