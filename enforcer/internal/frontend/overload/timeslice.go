package overload

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// Go has no priorities. The one goroutine that shares counts runs for 10 ms, and then waits behind all runnable calls. In a flood
// it would get a tenth of the CPU, but need half. Unsent counts would fill the memory, and peers would take the enforcer for dead.
//
// So all calls share one time slice. When it begins, a probe goes to the end of the run queue. If the slice is used up before
// that probe has run, further calls wait for it. By then every other goroutine has had the CPU.
const (
	// sliceTime is how long calls may keep other goroutines waiting. Larger: sharing falls behind. Smaller: calls get less of a
	// busy CPU.
	sliceTime = 5 * time.Millisecond

	// probeInterval is the shortest time between two probes. Smaller: they cost more CPU. Larger: a slice may begin that much later.
	probeInterval = 2 * time.Millisecond
)

// timeSlice is the time slice of all calls.
type timeSlice struct {
	began   atomic.Int64 // nanoseconds since Throttle.created
	probing atomic.Bool

	// Calls wait in the order of their arrival. One for each CPU is at the front, so that the line keeps no CPU idle.
	waiting atomic.Int64
	front   chan struct{}
}

// Yield lets the other goroutines run if calls have kept them waiting. Call it before each decision. Unless the CPU is
// saturated, it returns at once.
func (g *Throttle) Yield() {
	s := &g.slice
	if s.waiting.Load() == 0 && g.hasTimeLeft() {
		return
	}
	s.waiting.Add(1)
	s.front <- struct{}{}
	for !g.hasTimeLeft() {
		runtime.Gosched()
	}
	<-s.front
	s.waiting.Add(-1)
}

// hasTimeLeft reports whether a call may run now. It begins a new slice if the last probe has run.
func (g *Throttle) hasTimeLeft() bool {
	s := &g.slice
	now := g.age()
	age := now - time.Duration(s.began.Load())
	if s.probing.Load() {
		return age < sliceTime
	}
	if age >= probeInterval {
		s.began.Store(int64(now))
		if s.probing.CompareAndSwap(false, true) {
			go panics.Func(s.probe)()
		}
	}
	return true
}

func (s *timeSlice) probe() {
	runtime.Gosched() // a new goroutine begins at the front of the queue
	s.probing.Store(false)
}
