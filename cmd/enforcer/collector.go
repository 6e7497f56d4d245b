package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"

	"github.com/sluice-dev/sluice/internal/process/heap"
)

const (
	// busyGarbage is how many bytes of garbage a busy enforcer may accumulate before a collection, unless that is more than twice the
	// live memory. At saturation, calls produce that much in about a second. With Go's default, an enforcer with a few thousand
	// clients would collect five times a second, and use a tenth of its CPU time for that.
	busyGarbage = 32 << 20

	// quietGarbage applies instead at a light load, where collections are rare anyway.
	quietGarbage = 8 << 20

	// garbageSeconds is the time between two collections at the loads in between. Larger: more memory. Smaller: more CPU time.
	garbageSeconds = 5
)

// tuneCollector runs the garbage collector when the garbage is as large as the memory that it has to read. Go's default
// is all live memory, but most memory of a large enforcer has no pointers. It returns when ctx ends.
// It does nothing if the environment sets GOGC.
func tuneCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap.Follow(ctx, 10, gcPercent, func(percent int64) { debug.SetGCPercent(int(percent)) })
}

// gcPercent returns the garbage that may accumulate, in percent of the live bytes.
func gcPercent(use heap.Use) int64 {
	const (
		minHeap    = 4 << 20 // Go treats smaller heaps as this large
		minPercent = 25
	)
	live := max(use.Live, minHeap)
	forLoad := max(quietGarbage, garbageSeconds*use.Allocated)
	forLoad = min(forLoad, busyGarbage, 2*live)
	forScanning := min(use.Scanned, use.Live)
	garbage := max(forLoad, forScanning)
	return max(minPercent, 100*garbage/live)
}

// memoryVariable has the memory limit of the enforcer's container, in bytes. The manager sets it.
const memoryVariable = "SLUICE_MEMORY_LIMIT"

// fitMemoryLimit lowers Go's memory limit to 90 % of the container's. The program itself and the buffers of the kernel need the rest.
func fitMemoryLimit(env environment) error {
	text, _ := env(memoryVariable)
	if text == "" {
		return nil
	}
	bytes, err := strconv.ParseInt(text, 10, 64)
	if err != nil || bytes <= 0 {
		return fmt.Errorf("%s is %q: write a number of bytes", memoryVariable, text)
	}
	current := debug.SetMemoryLimit(-1)
	debug.SetMemoryLimit(min(current, bytes/10*9))
	return nil
}
