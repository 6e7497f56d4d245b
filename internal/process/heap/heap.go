// Package heap tunes Go's garbage collector by how much of the heap is in use.
package heap

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// lookEvery is how often the setting follows what is in use.
const lookEvery = time.Second

// Use describes the heap, in bytes.
type Use struct {
	Live      int64 // after the last collection
	Scanned   int64 // about the part that has pointers, which each collection reads
	Allocated int64 // in the last second
}

// Follow calls set with what want makes of the heap that is in use: at
// once, and when a look each second finds it another by more than one in parts, which
// is at least 2. Setting stops the program for a moment, so small differences are left
// alone. It returns when ctx ends.
func Follow(ctx context.Context, parts int64, want func(Use) int64, set func(int64)) {
	var scanned scanMeter
	scanned.start()
	defer scanned.stopped.Store(true)
	ticks := time.NewTicker(lookEvery)
	defer ticks.Stop()
	allocated := read("/gc/heap/allocs:bytes")
	for last := int64(0); ; {
		before := allocated
		allocated = read("/gc/heap/allocs:bytes")
		live := read("/gc/heap/live:bytes")
		next := want(Use{Live: live, Scanned: min(live, scanned.bytes.Load()), Allocated: allocated - before})
		if next < last*(parts-1)/parts || next > last*(parts+1)/parts {
			set(next)
			last = next
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
	}
}

// scanMeter reads the size of the heap with pointers just after each collection. Later, Go's figure includes the new garbage.
type scanMeter struct {
	bytes   atomic.Int64
	stopped atomic.Bool
}

func (m *scanMeter) start() { runtime.AddCleanup(new(*byte), (*scanMeter).afterCollection, m) }

func (m *scanMeter) afterCollection() {
	m.bytes.Store(read("/gc/scan/heap:bytes"))
	if !m.stopped.Load() {
		m.start()
	}
}

func read(metric string) int64 {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
