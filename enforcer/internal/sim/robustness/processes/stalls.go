package processes

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
)

const (
	// probeInterval is the time between two wake-ups of a probe.
	probeInterval = 5 * time.Millisecond

	// minStall is the shortest gap between two wake-ups that counts as a stall. A call with Envoy's deadline
	// waits only this long for an owner.
	minStall = 15 * time.Millisecond
)

// StallMonitor records when the machine did not run a thread that was due. It has a probe on each CPU, because
// a hypervisor or another program can take away just the one that an enforcer is on. It does not watch the
// enforcers themselves: an enforcer that is slow by itself must fail the test.
type StallMonitor struct {
	began time.Time

	mu     sync.Mutex
	stalls []robustness.Interval // since began, in order and without overlaps
}

// MonitorStalls starts a StallMonitor, which runs until the process ends.
func MonitorStalls() *StallMonitor {
	m := &StallMonitor{began: time.Now()}
	for cpu := range runtime.NumCPU() {
		go m.probe(cpu)
	}
	return m
}

func (m *StallMonitor) probe(cpu int) {
	pinToCPU(cpu)
	last := time.Since(m.began)
	for range time.Tick(probeInterval) {
		now := time.Since(m.began)
		if now-last >= minStall {
			m.add(robustness.Interval{From: last, To: now})
		}
		last = now
	}
}

// add merges a stall with those that other probes saw at the same time.
func (m *StallMonitor) add(s robustness.Interval) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.stalls) > 0 && m.stalls[len(m.stalls)-1].To >= s.From {
		last := m.stalls[len(m.stalls)-1]
		s, m.stalls = robustness.Interval{From: min(s.From, last.From), To: max(s.To, last.To)}, m.stalls[:len(m.stalls)-1]
	}
	m.stalls = append(m.stalls, s)
}

// since returns the stalls that ended after a time, relative to that time.
func (m *StallMonitor) since(t time.Time) []robustness.Interval {
	m.mu.Lock()
	defer m.mu.Unlock()
	stalls, offset := slices.Clone(m.stalls), t.Sub(m.began)
	for i, s := range stalls {
		stalls[i] = robustness.Interval{From: s.From - offset, To: s.To - offset}
	}
	return slices.DeleteFunc(stalls, func(s robustness.Interval) bool { return s.To < 0 })
}
