package main

import (
	"runtime/debug"
	"testing"

	"github.com/sluice-dev/sluice/internal/process/heap"
)

func TestGCPercentAtSaturation(t *testing.T) {
	for use, want := range map[heap.Use]int64{
		{}:                                   200,
		{Live: 8 << 20}:                      200,
		{Live: 16 << 20, Scanned: 16 << 20}:  200,
		{Live: 32 << 20}:                     100,
		{Live: 64 << 20, Scanned: 8 << 20}:   50,
		{Live: 200 << 20, Scanned: 80 << 20}: 40,
		{Live: 1 << 40}:                      25,
		{Live: 1 << 40, Scanned: 1 << 40}:    100,
	} {
		use.Allocated = busyGarbage
		if got := gcPercent(use); got != want {
			t.Errorf("%+v: %d %%, want %d", use, got, want)
		}
	}
}

func TestGarbageFollowsTheLoad(t *testing.T) {
	for use, want := range map[heap.Use]int64{
		{Live: 10 << 20}:                     80,
		{Live: 10 << 20, Allocated: 1 << 20}: 80,
		{Live: 10 << 20, Allocated: 3 << 20}: 150,
		{Live: 10 << 20, Allocated: 8 << 20}: 200,
		{Live: 200 << 20, Scanned: 80 << 20}: 40, // as at saturation
	} {
		if got := gcPercent(use); got != want {
			t.Errorf("%+v: %d %%, want %d", use, got, want)
		}
	}
}

func TestGoStaysWithinTheRealMemoryLimit(t *testing.T) {
	const planned = 900 << 30
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for value, want := range map[string]int64{"": planned, "500000000000": 450e9, "5000000000000": planned, "1Gi": planned} {
		debug.SetMemoryLimit(planned)
		err := fitMemoryLimit(func(string) (string, bool) { return value, true })
		if got := debug.SetMemoryLimit(-1); got != want || (err != nil) != (value == "1Gi") {
			t.Errorf("with %q the limit is %d (%v), want %d", value, got, err, want)
		}
	}
}
