package main

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// cpu returns the processor time of a program so far. It reads the scheduler's clock, because /proc/PID/stat counts in steps of 10 ms.
func (p *process) cpu() (time.Duration, error) {
	const schedulerClock = 2
	clock := int32(^p.pid<<3 | schedulerClock) // as clock_getcpuclockid(3) computes it
	var used unix.Timespec
	if err := unix.ClockGettime(clock, &used); err != nil {
		return 0, fmt.Errorf("the processor time of %s: %w", p.name, err)
	}
	return time.Duration(used.Nano()), nil
}
