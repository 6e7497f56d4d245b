package main

import (
	"context"
	"os"
	"runtime/debug"

	"github.com/sluice-dev/sluice/internal/process/heap"
)

const (
	// garbagePercent is the garbage that may accumulate, in percent of the live memory. Go's
	// default is 100. With many policies, a manager has spare CPU time but little memory.
	garbagePercent = 20

	// overhead is the memory of the runtime beside the heap, and the gaps between objects, in
	// bytes.
	overhead = 24 << 20
)

// stayLean collects garbage early, and returns free memory to the system at once. By default, Go
// keeps the memory of a peak for minutes. It returns when ctx ends. It does nothing if the
// environment sets GOGC or GOMEMLIMIT.
func stayLean(ctx context.Context) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	debug.SetGCPercent(garbagePercent)
	limit := func(use heap.Use) int64 { return memoryLimit(use.Live) }
	heap.Follow(ctx, 20, limit, func(bytes int64) { debug.SetMemoryLimit(bytes) })
}

// memoryLimit returns how much memory the runtime may keep, for a number of live bytes. It
// leaves room for garbagePercent, so the limit itself does not cause collections.
func memoryLimit(live int64) int64 { return live + live*garbagePercent/100 + overhead }
