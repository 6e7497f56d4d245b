package stall

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// pinToCPU keeps the calling goroutine on the nth of the CPUs that this process may use. If that fails, the
// goroutine runs on any of them.
func pinToCPU(nth int) {
	runtime.LockOSThread()
	var allowed, one unix.CPUSet
	if unix.SchedGetaffinity(0, &allowed) != nil || nth >= allowed.Count() {
		return
	}
	for cpu := 0; nth >= 0; cpu++ {
		if allowed.IsSet(cpu) {
			one.Zero()
			one.Set(cpu)
			nth--
		}
	}
	_ = unix.SchedSetaffinity(0, &one)
}
