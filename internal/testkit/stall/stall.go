// Package stall tells checks with real processes when the machine did not run them.
package stall

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// probeInterval is the time between two wake-ups of a probe.
	probeInterval = 5 * time.Millisecond

	// minStall is the shortest gap between two wake-ups that counts as a stall. A call with Envoy's deadline
	// waits only this long for an owner.
	minStall = 15 * time.Millisecond
)

// Interval is the time of one stall.
type Interval struct{ From, To time.Duration }

// Monitor records when the machine did not run a thread that was due. It has a probe on each CPU, because
// a hypervisor or another program can take away just the one that an enforcer is on. It does not watch the
// enforcers themselves: an enforcer that is slow by itself must fail the test.
type Monitor struct {
	began time.Time

	mu     sync.Mutex
	stalls []Interval // since began, in order and without overlaps
}

// Start starts a Monitor, which runs until the process ends.
func Start() *Monitor {
	m := &Monitor{began: time.Now()}
	for cpu := range runtime.NumCPU() {
		go m.probe(cpu)
	}
	return m
}

func (m *Monitor) probe(cpu int) {
	pinToCPU(cpu)
	last := time.Since(m.began)
	for range time.Tick(probeInterval) {
		now := time.Since(m.began)
		if now-last >= minStall {
			m.add(Interval{From: last, To: now})
		}
		last = now
	}
}

// add merges a stall with those that other probes saw at the same time.
func (m *Monitor) add(s Interval) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.stalls) > 0 && m.stalls[len(m.stalls)-1].To >= s.From {
		last := m.stalls[len(m.stalls)-1]
		s, m.stalls = Interval{From: min(s.From, last.From), To: max(s.To, last.To)}, m.stalls[:len(m.stalls)-1]
	}
	m.stalls = append(m.stalls, s)
}

// Since returns the stalls that ended after a time, relative to that time.
func (m *Monitor) Since(t time.Time) []Interval {
	m.mu.Lock()
	defer m.mu.Unlock()
	stalls, offset := slices.Clone(m.stalls), t.Sub(m.began)
	for i, s := range stalls {
		stalls[i] = Interval{From: s.From - offset, To: s.To - offset}
	}
	return slices.DeleteFunc(stalls, func(s Interval) bool { return s.To < 0 })
}
