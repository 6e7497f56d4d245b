// Package memory measures the memory of the test's own process, so that the result does not depend on when the garbage
// collector runs. A test that uses it must not be parallel.
package memory

import (
	"runtime"
	"runtime/debug"
)

// Live returns the size of the objects that are still in use, in bytes.
func Live() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its objects for one more collection
	return int64(stats().HeapAlloc)
}

// Allocations is what a function has allocated, whether or not it is still in use.
type Allocations struct {
	Bytes   int64
	Objects int64
}

// Allocated calls f twice, and returns what the second call has allocated. The first call fills caches and each sync.Pool.
func Allocated(f func()) Allocations {
	// A pool has separate objects for each processor, and a collection empties it.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	f()
	before := stats()
	f()
	after := stats()
	return Allocations{
		Bytes:   int64(after.TotalAlloc - before.TotalAlloc),
		Objects: int64(after.Mallocs - before.Mallocs),
	}
}

func stats() (s runtime.MemStats) {
	runtime.ReadMemStats(&s)
	return s
}
