package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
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

// threads returns the IDs of the program's threads.
func (p *process) threads() (ids []int, err error) {
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.pid))
	if err != nil {
		return nil, fmt.Errorf("the threads of %s: %w", p.name, err)
	}
	for _, entry := range entries {
		id, err := strconv.Atoi(entry.Name())
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// wakeUps returns how often the program's threads have slept so far.
func (p *process) wakeUps() (total float64, err error) {
	threads, err := p.threads()
	if err != nil {
		return 0, err
	}
	for _, id := range threads {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/status", p.pid, id))
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
		var n float64
		if _, err := fmt.Sscan(rest, &n); err != nil {
			return 0, fmt.Errorf("the wake-ups of %s: %w", p.name, err)
		}
		total += n
	}
	return total, nil
}

// pin binds the program to the nth core that this process may use. After the last core, it begins with the first again.
func (p *process) pin(n int) error {
	var allowed, chosen unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return err
	}
	var cores []int
	for core := 0; len(cores) < allowed.Count(); core++ {
		if allowed.IsSet(core) {
			cores = append(cores, core)
		}
	}
	chosen.Set(cores[n%len(cores)])
	for range 2 { // a thread may start during the first pass; later ones inherit the core
		threads, err := p.threads()
		if err != nil {
			return err
		}
		for _, id := range threads {
			if err := unix.SchedSetaffinity(id, &chosen); err != nil {
				return fmt.Errorf("bind %s to a core: %w", p.name, err)
			}
		}
	}
	return nil
}

// sleepUntil is more precise than Go's timers, which would release the calls of a whole millisecond at once.
func sleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		span := unix.NsecToTimespec(left.Nanoseconds())
		_ = unix.Nanosleep(&span, nil) // after a signal, the loop sleeps again
	}
}
