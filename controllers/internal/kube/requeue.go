package kube

import (
	"slices"
	"time"
)

// Soonest returns the shortest time that is not 0, or 0 without one.
func Soonest(times ...time.Duration) time.Duration {
	times = slices.DeleteFunc(times, func(t time.Duration) bool { return t == 0 })
	if len(times) == 0 {
		return 0
	}
	return slices.Min(times)
}
