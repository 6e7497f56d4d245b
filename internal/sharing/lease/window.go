package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// askQueue counts the unanswered Asks to one owner, so that the node does not flood a slow owner. The owner answers in
// order, so a Grant shows that all earlier Asks are answered or lost.
type askQueue struct {
	batches  []askBatch // the oldest first
	inFlight int        // sum of the batches
	backoff  pool.Backoff
	heardAt  limit.Instant // of the last Grant
}

// askBatch is the number of Asks that were sent at one time.
type askBatch struct {
	at    limit.Instant
	count int
}

// add counts an Ask that is sent now as unanswered.
func (q *askQueue) add(now limit.Instant) {
	if last := len(q.batches) - 1; last < 0 || q.batches[last].at != now {
		q.batches = append(q.batches, askBatch{at: now})
	}
	q.batches[len(q.batches)-1].count++
	q.inFlight++
	q.backoff.Sent(now)
}

// answered records the arrival of a Grant: its Ask, and all earlier ones, no longer count as in flight. askedAt is the Ask's
// send time as echoed in the Grant, so it is only accurate to a microsecond.
func (q *askQueue) answered(now, askedAt limit.Instant) {
	q.heardAt = now
	q.backoff.Answered(now, askedAt)
	q.dropBefore(askedAt.Add(-microsecond))
	if len(q.batches) > 0 && q.batches[0].at <= askedAt.Add(microsecond) {
		q.inFlight--
		q.batches[0].count--
		if q.batches[0].count == 0 {
			q.batches = q.batches[1:]
		}
	}
}

// expire gives up old Asks if the owner has stopped answering.
func (q *askQueue) expire(now limit.Instant) {
	if lostBefore := now.Add(-q.backoff.Timeout(now, ackTimeout)); q.heardAt < lostBefore {
		q.dropBefore(lostBefore)
	}
}

func (q *askQueue) dropBefore(t limit.Instant) {
	for ; len(q.batches) > 0 && q.batches[0].at < t; q.batches = q.batches[1:] {
		q.inFlight -= q.batches[0].count
	}
}

// isQueued reports whether an Ask is probably waiting behind many others, so that repeating it would only add
// to the backlog.
func (q *askQueue) isQueued(askedAt limit.Instant) bool {
	return q.inFlight >= crowdedWindow && askedAt >= q.batches[0].at
}

// progress is the result of trying to send the message for a queued counter. It decides whether the counter stays queued.
type progress uint8

const (
	sent    progress = iota // or there is nothing to send
	notDue                  // it stays in the queue
	blocked                 // the same, because a window is full
)

// drain calls send for each counter that has a message pending, and returns the keys to try again later. To save CPU, it stops
// once too many counters have met a full send window. The unvisited keys then come first in the returned slice.
func drain(queue []limit.Key, send func(limit.Key) progress) []limit.Key {
	kept := 0
	skipped := 0
	for i, k := range queue {
		if skipped == maxBlocked {
			return append(queue[i:], queue[:kept]...)
		}
		result := send(k)
		if result != sent {
			queue[kept] = k
			kept++
		}
		if result == blocked {
			skipped++
		}
	}
	return queue[:kept]
}
