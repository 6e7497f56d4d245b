package main

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// idealQueue is a fair queue in the clients' own process, so it costs no time. It shares no code with Sluice.
type idealQueue struct {
	overrides []override

	mu      sync.Mutex
	busy    int            // guarded by mu
	inUse   map[string]int // by client; guarded by mu
	waiting []*ticket      // oldest first; guarded by mu
}

// ticket is a request that waits.
type ticket struct {
	override
	client  string
	granted chan struct{}
}

func newIdealQueue(s *scenario) gate {
	return &idealQueue{overrides: s.overrides, inUse: map[string]int{}}
}

func (q *idealQueue) pass(ctx context.Context, client string, _ int, work func()) (bool, error) {
	t := &ticket{client: client, granted: make(chan struct{})}
	if i := slices.IndexFunc(q.overrides, func(o override) bool { return o.Key[0] == client }); i >= 0 {
		t.override = q.overrides[i]
	}
	q.change(func() { q.waiting = append(q.waiting, t) })
	select {
	case <-t.granted:
	case <-time.After(maxWait):
	case <-ctx.Done():
	}
	granted := true
	q.change(func() {
		if i := slices.Index(q.waiting, t); i >= 0 {
			q.waiting, granted = slices.Delete(q.waiting, i, i+1), false
		}
	})
	if granted {
		work()
		q.change(func() { q.busy, q.inUse[client] = q.busy-1, q.inUse[client]-1 })
	}
	return granted, nil
}

// change changes the queue, and then gives out the free workers.
func (q *idealQueue) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for f(); q.busy < workers && len(q.waiting) > 0; q.busy++ {
		next := slices.MinFunc(q.waiting, func(a, b *ticket) int {
			return cmp.Or(cmp.Compare(q.rankLocked(a), q.rankLocked(b)), cmp.Compare(q.loadLocked(a), q.loadLocked(b)))
		})
		q.waiting = slices.DeleteFunc(q.waiting, func(t *ticket) bool { return t == next })
		q.inUse[next.client]++
		close(next.granted)
	}
}

// rankLocked puts clients below their minimum first, and those with priority Low last.
func (q *idealQueue) rankLocked(t *ticket) int {
	switch {
	case q.inUse[t.client] < t.Minimum:
		return -1
	case t.Priority == "Low":
		return 1
	}
	return 0
}

func (q *idealQueue) loadLocked(t *ticket) float64 {
	return float64(q.inUse[t.client]) / float64(max(1, t.Weight))
}
