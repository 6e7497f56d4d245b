package guest

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// QueueUsage has the counters of a queueing.Stats. It is immutable.
type QueueUsage struct {
	Ended        [queueing.Ends]int64        `json:"ended,omitzero"`
	Waits        [len(queueing.Bounds)]int64 `json:"waits,omitzero"`
	WaitTime     int64                       `json:"waitTime,omitempty"` // in nanoseconds
	CouldNotWait int64                       `json:"couldNotWait,omitempty"`
}

// QueueUsageOf returns the counters of a queue.
func QueueUsageOf(s *queueing.Stats) *QueueUsage {
	q := &QueueUsage{WaitTime: int64(s.WaitTime), CouldNotWait: int64(s.CouldNotWait)}
	for i, n := range s.Ended {
		q.Ended[i] = int64(n)
	}
	for i, n := range s.Waits {
		q.Waits[i] = int64(n)
	}
	return q
}

// combineQueues applies f to each pair of counters. Nil stands for zeros, also in the result.
func combineQueues(a, b *QueueUsage, f func(a, b int64) int64) *QueueUsage {
	if a == nil && b == nil {
		return nil
	}
	var q, other QueueUsage
	if a != nil {
		q = *a
	}
	if b != nil {
		other = *b
	}
	for i := range q.Ended {
		q.Ended[i] = f(q.Ended[i], other.Ended[i])
	}
	for i := range q.Waits {
		q.Waits[i] = f(q.Waits[i], other.Waits[i])
	}
	q.WaitTime, q.CouldNotWait = f(q.WaitTime, other.WaitTime), f(q.CouldNotWait, other.CouldNotWait)
	if q == (QueueUsage{}) {
		return nil
	}
	return &q
}

// AddTo adds the counters to those of a queue. Q may be nil.
func (q *QueueUsage) AddTo(s *queueing.Stats) {
	if q == nil {
		return
	}
	for i, n := range q.Ended {
		s.Ended[i] += uint64(n)
	}
	for i, n := range q.Waits {
		s.Waits[i] += uint64(n)
	}
	s.WaitTime = limit.Span(add(int64(s.WaitTime), q.WaitTime))
	s.CouldNotWait += uint64(q.CouldNotWait)
}

// Waiting returns how many requests wait at the guests of this enforcer, by policy.LimitID.
func (h *Host) Waiting() map[uint64]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pruneLocked()
	all := map[uint64]int64{}
	for name := range h.guests {
		for id, n := range h.guests[name].waiting {
			all[id] = add(all[id], n)
		}
	}
	return all
}
