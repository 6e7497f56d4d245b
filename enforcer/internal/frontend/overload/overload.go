// Package overload limits the work in progress of a process under overload. It works on
// connections: while the process is behind, their data waits unread, so a waiting call
// costs no CPU and no memory. Calls that have waited too long are refused, which costs far
// less than a decision, unless their caller would admit the request instead: see filter.go.
//
// This is backpressure with load shedding by queueing delay. Unlike the usual form, it spares the callers that would fail open,
// and it leaves the queue in the kernel's socket buffers.
//
// The measure of work in progress is the number of runnable goroutines. It covers
// everything that competes for the CPU, and excludes calls that wait for something else.
//
// The calls that have been read must still leave CPU time for sharing counts, see timeslice.go.
//
// A call that its proxy has given up while it waited must not be charged, because the proxy has asked another enforcer.
// With HTTP/1, the proxy has closed the connection: see pauses.go and hangup_linux.go.
// With HTTP/2, it has sent a cancellation: see backlog.go.
package overload

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// mostRunnable is the number of runnable goroutines up to which connections are read.
	// A call takes about 20 µs of CPU, so one CPU gets through as many in 5 ms.
	mostRunnable = 256

	// patience is how long a call may wait unread. Envoy waits 20 ms for an answer by default.
	patience = 10 * time.Millisecond

	// callSize is the size of a small call in bytes. It estimates the number of calls, and
	// so of goroutines, that a read brings.
	callSize = 128

	// measureEvery is the number of bytes after which the backlog is measured again: it
	// takes as long as a small part of a call.
	measureEvery = 64 * callSize
)

// Throttle decides when connections are read. Make one with New.
type Throttle struct {
	runnable func() int // goroutines
	now      func() time.Time
	created  time.Time
	slice    timeSlice
	pauses   pauses

	unmeasured atomic.Int64 // bytes read since the last measurement
	behind     atomic.Bool  // connections wait, or did at the last measurement

	mu       sync.Mutex
	waiting  []*arrival // oldest first; guarded by mu
	releases bool       // release runs; guarded by mu
}

// arrival is data that a connection has received and that waits.
type arrival struct {
	size     int // bytes
	deadline time.Time
	late     chan bool // receives whether the data waited too long
}

// New returns a Throttle for this process.
func New() *Throttle {
	g := &Throttle{runnable: runnable(), now: time.Now, created: time.Now()}
	g.slice.front = make(chan struct{}, runtime.GOMAXPROCS(0))
	return g
}

// age returns the time since the Throttle was created.
func (g *Throttle) age() time.Duration { return g.now().Sub(g.created) }

// inProgress returns the number of goroutines that wait for the CPU.
func (g *Throttle) inProgress() int { return g.runnable() + int(g.slice.waiting.Load()) }

// runnable returns a function that counts the runnable goroutines of this process.
func runnable() func() int {
	samples := sync.Pool{New: func() any { return &[1]metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}} }}
	return func() int {
		s := samples.Get().(*[1]metrics.Sample)
		defer samples.Put(s)
		metrics.Read(s[:])
		if s[0].Value.Kind() != metrics.KindUint64 {
			return 0 // a later version of Go has no such metric
		}
		return int(s[0].Value.Uint64())
	}
}

// wait returns when received data may be processed. It reports whether the process is
// behind, so that the data had to wait, and whether it has waited too long.
func (g *Throttle) wait(size int) (behind, late bool) {
	if g.unmeasured.Add(int64(size)) < measureEvery && !g.behind.Load() {
		return false, false
	}
	g.unmeasured.Store(0)
	if !g.behind.Load() && g.inProgress() <= mostRunnable {
		return false, false
	}
	a := &arrival{size: size, deadline: g.now().Add(patience), late: make(chan bool, 1)}
	g.mu.Lock()
	g.behind.Store(true)
	g.waiting = append(g.waiting, a)
	if !g.releases {
		g.releases = true
		go panics.Func(g.release)()
	}
	g.mu.Unlock()
	return true, <-a.late
}

// release lets arrivals go until none waits. After each step it goes to the end of the run
// queue, and so comes back when the process has caught up.
func (g *Throttle) release() {
	for g.step() {
		runtime.Gosched()
	}
}

// step lets as many arrivals go as there is room for, and reports whether others wait. The
// newest are served, because their callers still wait for them. For each of them the oldest
// one is refused if it is late. So at least half of the calls are answered, whatever the load.
func (g *Throttle) step() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	room := mostRunnable - g.inProgress()
	for room > 0 && len(g.waiting) > 0 {
		last := len(g.waiting) - 1
		newest := g.waiting[last]
		g.waiting[last] = nil
		g.waiting = g.waiting[:last]
		newest.late <- false
		room -= 2 + newest.size/callSize
		if last > 0 && now.After(g.waiting[0].deadline) {
			g.waiting[0].late <- true
			g.waiting[0] = nil
			g.waiting = g.waiting[1:]
			room--
		}
	}
	if len(g.waiting) == 0 {
		g.waiting = nil
		g.releases = false
		g.behind.Store(false)
	}
	return len(g.waiting) > 0
}
