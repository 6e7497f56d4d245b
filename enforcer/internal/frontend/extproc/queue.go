package extproc

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"
)

// maxBacklog is how many bytes of bodies may wait in a queue. Larger: a flood takes more memory. Smaller: a burst of
// ordinary uploads is refused.
const maxBacklog = 64 << 20

// queue lets a few streams work at a time, the one with the fewest bytes first. So large bodies cannot delay small
// ones, and it is they that are refused. It is safe for concurrent use.
type queue struct {
	mu      sync.Mutex
	free    int      // turns
	waiting []*place // by their bytes, and then by their arrival
	bytes   int      // of all that wait
}

type place struct {
	bytes   int
	granted chan bool // gets one value, when the place is removed by another stream
}

// enter waits for a turn, and reports whether the stream has got one. Then it must call leave.
func (q *queue) enter(ctx context.Context, bytes int, deadline time.Time) bool {
	p := q.join(bytes)
	if p == nil {
		return true
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case granted := <-p.granted:
		return granted
	case <-timer.C:
	case <-ctx.Done():
	}
	return !q.remove(p) && <-p.granted
}

// join returns the place of a stream, or nil if it has its turn at once.
func (q *queue) join(bytes int) *place {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.free > 0 {
		q.free--
		return nil
	}
	p := &place{bytes: bytes, granted: make(chan bool, 1)}
	at := sort.Search(len(q.waiting), func(i int) bool { return q.waiting[i].bytes > bytes })
	q.waiting = slices.Insert(q.waiting, at, p)
	q.bytes += bytes
	for q.bytes > maxBacklog {
		q.takeLocked(len(q.waiting) - 1).granted <- false
	}
	return p
}

// remove reports whether a place was still waiting.
func (q *queue) remove(p *place) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := slices.Index(q.waiting, p)
	if at >= 0 {
		q.takeLocked(at)
	}
	return at >= 0
}

// leave passes a turn on.
func (q *queue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.free++
		return
	}
	q.takeLocked(0).granted <- true
}

func (q *queue) takeLocked(at int) *place {
	p := q.waiting[at]
	q.waiting = slices.Delete(q.waiting, at, at+1)
	q.bytes -= p.bytes
	return p
}
