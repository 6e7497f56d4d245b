package main

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// idealQueue is a fair queue in the clients' own process, so it costs no time. It shares no code with Sluice.
type idealQueue struct {
	overrides   []override
	slots       int
	newestFirst bool // for clients with a timeout

	mu      sync.Mutex
	busy    int            // guarded by mu
	inUse   map[string]int // by client, without zeros; guarded by mu
	waiting []*ticket      // the first one wins a tie; guarded by mu
}

// ticket is a request that waits.
type ticket struct {
	override
	client  string
	granted chan struct{}
	start   float64 // only for idealRate
}

func newTicket(client string, overrides []override) *ticket {
	return &ticket{override: overrideOf(client, overrides), client: client, granted: make(chan struct{})}
}

// await returns when the request is granted, or has waited long enough.
func (t *ticket) await(ctx context.Context) {
	select {
	case <-t.granted:
	case <-time.After(maxWait):
	case <-ctx.Done():
	}
}

// overrideOf returns the override of a client, or a zero one.
func overrideOf(client string, overrides []override) override {
	if i := slices.IndexFunc(overrides, func(o override) bool { return o.Key[0] == client }); i >= 0 {
		return overrides[i]
	}
	return override{}
}

func (o override) weight() float64 { return float64(max(1, o.Weight)) }

// rank puts clients with priority Low last.
func (o override) rank() int {
	if o.Priority == "Low" {
		return 1
	}
	return 0
}

func newIdealQueue(s *scenario) gate {
	return &idealQueue{overrides: s.overrides, slots: s.atOnce(), newestFirst: s.modest.timeout > 0, inUse: map[string]int{}}
}

func (q *idealQueue) pass(ctx context.Context, client string, _ int, work func()) (bool, error) {
	t := newTicket(client, q.overrides)
	q.change(func() {
		at := len(q.waiting)
		if q.newestFirst {
			at = 0
		}
		q.waiting = slices.Insert(q.waiting, at, t)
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
		q.change(func() {
			q.busy--
			q.inUse[client]--
			if q.inUse[client] == 0 {
				delete(q.inUse, client)
			}
		})
	}
	return granted, nil
}

// change changes the queue, and then gives out the free workers.
func (q *idealQueue) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	for ; q.busy < q.slots && len(q.waiting) > 0; q.busy++ {
		perWeight := float64(q.slots) / q.weightsLocked()
		surplus := func(t *ticket) float64 { return float64(q.inUse[t.client]) - perWeight*t.weight() } // slots above its part
		next := slices.MinFunc(q.waiting, func(a, b *ticket) int {
			return cmp.Or(cmp.Compare(q.rankLocked(a), q.rankLocked(b)), cmp.Compare(surplus(a), surplus(b)))
		})
		q.waiting = slices.DeleteFunc(q.waiting, func(t *ticket) bool { return t == next })
		q.inUse[next.client]++
		close(next.granted)
	}
}

// rankLocked puts clients below their minimum first.
func (q *idealQueue) rankLocked(t *ticket) int {
	if q.inUse[t.client] < t.Minimum {
		return -1
	}
	return t.rank()
}

// weightsLocked returns the sum of the weights of all clients with a running or waiting request.
func (q *idealQueue) weightsLocked() (sum float64) {
	present := maps.Clone(q.inUse)
	for _, t := range q.waiting {
		present[t.client]++
	}
	for client := range present {
		sum += overrideOf(client, q.overrides).weight()
	}
	return sum
}
