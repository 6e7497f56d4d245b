package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// idealRate is idealQueue for a rate: start-time fair queueing, with one token after each interval.
type idealRate struct {
	overrides []override
	interval  time.Duration

	mu      sync.Mutex
	pausing bool               // the next token is not due yet; guarded by mu
	clock   float64            // the highest start that was served, in tokens for each unit of weight; guarded by mu
	next    map[string]float64 // the earliest start of each client's next request; guarded by mu
	due     time.Time          // of the next token; guarded by mu
	waiting []*ticket          // oldest first; guarded by mu
}

func newIdealRate(s *scenario) gate {
	return &idealRate{overrides: s.overrides, interval: time.Second / time.Duration(s.rate.perSecond), next: map[string]float64{}}
}

func (q *idealRate) pass(ctx context.Context, client string, _ int, work func()) (bool, error) {
	t := newTicket(client, q.overrides)
	q.change(func() {
		t.start = max(q.clock, q.next[client])
		q.next[client] = t.start + 1/t.weight()
		q.waiting = append(q.waiting, t)
	})
	t.await(ctx)
	granted := true
	q.change(func() {
		if i := slices.Index(q.waiting, t); i >= 0 {
			q.waiting = slices.Delete(q.waiting, i, i+1)
			granted = false
		}
	})
	if granted {
		work()
	}
	return granted, nil
}

// change changes the queue, and then gives out the token if it is due.
func (q *idealRate) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	if q.pausing || len(q.waiting) == 0 {
		return
	}
	first := slices.MinFunc(q.waiting, func(a, b *ticket) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.start, b.start))
	})
	q.waiting = slices.DeleteFunc(q.waiting, func(t *ticket) bool { return t == first })
	q.clock = max(q.clock, first.start)
	close(first.granted)

	if time.Since(q.due) > q.interval { // otherwise only the timer was late, which must not cost any of the rate
		q.due = time.Now()
	}
	q.due = q.due.Add(q.interval)
	q.pausing = true
	time.AfterFunc(time.Until(q.due), func() { q.change(func() { q.pausing = false }) })
}
