package report

// Queue describes the requests that wait their turn at a limit with wait. The sums over all enforcers describe the pool.
type Queue struct {
	Waiting int64 `json:"waiting"` // now

	// These count how waits have ended.
	Served   int64 `json:"served"`
	TimedOut int64 `json:"timedOut"`
	Full     int64 `json:"full"` // the queue had no room
	Left     int64 `json:"left"` // the caller left

	// CouldNotWait counts requests that were denied at once, because their callers had declared no time to wait.
	CouldNotWait int64 `json:"couldNotWait"`
}

// since returns the counts between before and q, as Usage.Since does.
func (q *Queue) since(before *Queue) *Queue {
	if q == nil || before == nil {
		return q
	}
	return &Queue{
		Waiting: q.Waiting, Served: increase(before.Served, q.Served), TimedOut: increase(before.TimedOut, q.TimedOut),
		Full: increase(before.Full, q.Full), Left: increase(before.Left, q.Left), CouldNotWait: increase(before.CouldNotWait, q.CouldNotWait),
	}
}
