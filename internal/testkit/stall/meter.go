package stall

import (
	"io"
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

// Meter has the stalls of one measurement. It is safe for concurrent use, and does not work in virtual time.
type Meter struct {
	probes *probes
	began  time.Time
}

// Start begins a measurement. All meters share their probes, which run until the process ends.
func Start() *Meter { return &Meter{probes: sharedProbes(), began: time.Now()} }

// Stalls returns the stalls so far, relative to the start of the measurement.
func (m *Meter) Stalls() Stalls { return m.Since(m.began) }

// Since returns the stalls after a time, relative to that time.
func (m *Meter) Since(t time.Time) Stalls {
	now := time.Since(m.probes.began)
	offset := t.Sub(m.probes.began)
	stalls := m.probes.until(now).Between(offset, now)
	for i, s := range stalls {
		stalls[i] = Interval{From: s.From - offset, To: s.To - offset}
	}
	return stalls
}

// Missed calls Stalls.Missed with the stalls so far.
func (m *Meter) Missed(t T, format string, args ...any) {
	t.Helper()
	m.Stalls().Missed(t, format, args...)
}

// Judge calls Stalls.Judge with the stalls so far.
func (m *Meter) Judge(out io.Writer, miss error) error { return m.Stalls().Judge(out, miss) }

// probes record when the machine did not run a thread that was due. Each CPU has a probe, because a hypervisor or another
// program can take away just the one that an enforcer is on. They do not watch the enforcers themselves: an enforcer that
// is slow by itself must fail the test.
type probes struct {
	began time.Time // the other times count from it

	mu     sync.Mutex
	woke   []time.Duration // the last wake-up of each probe
	stalls Stalls
}

var sharedProbes = sync.OnceValue(func() *probes {
	p := &probes{began: time.Now(), woke: make([]time.Duration, runtime.NumCPU())}
	for cpu := range p.woke {
		go p.run(cpu)
	}
	return p
})

func (p *probes) run(cpu int) {
	pinToCPU(cpu)
	for range time.Tick(probeInterval) {
		p.wake(cpu, time.Since(p.began))
	}
}

func (p *probes) wake(cpu int, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stalls = p.stalls.withGap(p.woke[cpu], now)
	p.woke[cpu] = now
}

// until returns all stalls. They include those that no probe has reported yet, because after a stall a check may run
// before the probes do.
func (p *probes) until(now time.Duration) Stalls {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.stalls).withGap(slices.Min(p.woke), now)
}

// withGap adds the time between two wake-ups if it is a stall, and merges it with the stalls that other probes saw.
func (s Stalls) withGap(from, to time.Duration) Stalls {
	if to-from < minStall {
		return s
	}
	for len(s) > 0 && s[len(s)-1].To >= from {
		last := s[len(s)-1]
		from = min(from, last.From)
		to = max(to, last.To)
		s = s[:len(s)-1]
	}
	return append(s, Interval{From: from, To: to})
}
