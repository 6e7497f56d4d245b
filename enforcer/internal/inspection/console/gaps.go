package console

import (
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// An enforcer's part of the figures ends with its process. This file notices that, and marks the counts that lack such a part.

// Loss is the end of an enforcer's process.
type Loss struct {
	Node string    `json:"node"`
	At   time.Time `json:"at"` // when another enforcer noticed it
}

// losses remembers the latest Loss among the peers. It is safe for concurrent use.
type losses struct {
	mu        sync.Mutex
	processes map[string]uint64 // by node
	latest    Loss
}

// note compares the peers with those of the last call, and returns the latest Loss.
func (l *losses) note(peers []Peer) Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	processes := make(map[string]uint64, len(peers))
	for _, p := range peers {
		processes[p.Node] = p.Process
		if p.Process == 0 {
			processes[p.Node] = l.processes[p.Node]
		}
	}
	for node, before := range l.processes {
		if before != 0 && processes[node] != before {
			l.latest = Loss{node, time.Now().UTC()}
		}
	}
	l.processes = processes
	return l.latest
}

// markGaps says how many enforcers the pool should have, and marks the counts that lack the part of any.
func markGaps(f *Figures, shares []Share) {
	f.Planned = max(len(f.Enforcers), shares[0].Planned)
	f.Started = shares[0].Started
	for i := range shares {
		s := &shares[i]
		if s.Lost.At.After(f.Lost.At) {
			f.Lost = s.Lost
		}
		if !s.Started.IsZero() && s.Started.Before(f.Started) {
			f.Started = s.Started
		}
	}
	lacksPartSince := func(t time.Time) bool { return len(shares) < f.Planned || f.Lost.At.After(t) }
	f.DenialsPartial = lacksPartSince(time.Now().Add(-inspect.DeniedMinutes * time.Minute))
	for i := range f.Limits {
		if t := f.Limits[i].Trial; t != nil {
			t.Partial = t.Partial || lacksPartSince(t.Since)
		}
	}
}
