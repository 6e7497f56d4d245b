package overload

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// The test's own goroutine stands for the one that shares counts. The time is that of the stage.
func TestAFloodOfCallsLeavesTimeForOtherGoroutines(t *testing.T) {
	const callers, callsEach, callTime = 100, 50, time.Millisecond
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	s := newStage()
	var flood sync.WaitGroup
	defer flood.Wait()
	for range callers {
		flood.Go(func() {
			for range callsEach {
				s.Yield()
				s.passed.Add(int64(callTime))
			}
		})
	}
	const total = callers * callsEach * callTime
	runs := 1
	for ; s.passed.Load() < int64(total); runs++ {
		runtime.Gosched()
	}
	if pause := total / time.Duration(runs); pause > 2*sliceTime {
		t.Errorf("another goroutine waits %v on average, want about %v", pause, sliceTime)
	}
}

// Otherwise the throttle would go on reading, and never refuse a call.
func TestCallsThatHaveYieldedAreWorkInProgress(t *testing.T) {
	s := newStage()
	s.slice.probing.Store(true)
	s.passed.Add(int64(sliceTime))
	var yielded sync.WaitGroup
	for range mostRunnable + 1 {
		yielded.Go(s.Yield)
	}
	wait.Until(t, "all calls to yield", func() bool { return s.slice.waiting.Load() > mostRunnable })
	unread := s.queue(t, 1)
	s.slice.probe()
	yielded.Wait()
	<-unread[0]
}

func BenchmarkYield(b *testing.B) {
	g := New()
	for b.Loop() {
		g.Yield()
	}
}
