// Package limitstats counts what the usage of a limit does not show: refunds, and costs that the limit has lost.
package limitstats

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// Refunds counts the requests with a negative cost for one limit.
type Refunds struct{ Granted, Refused uint64 }

// RefundCounts has the Refunds of each limit, by policy.Meter.Limit. Limits that callers send have the ID 0.
type RefundCounts struct {
	mu      sync.Mutex
	byLimit map[uint64]Refunds
}

// Add counts requests for a limit.
func (c *RefundCounts) Add(id uint64, more Refunds) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byLimit == nil {
		c.byLimit = map[uint64]Refunds{}
	}
	old := c.byLimit[id]
	c.byLimit[id] = Refunds{old.Granted + more.Granted, old.Refused + more.Refused}
}

// All returns a copy of the counts.
func (c *RefundCounts) All() map[uint64]Refunds {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byLimit)
}

// KeepOnly drops the counts of limits that are not in a snapshot.
func (c *RefundCounts) KeepOnly(s *policy.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := map[uint64]Refunds{}
	keep := func(id uint64) {
		if n, ok := c.byLimit[id]; ok {
			kept[id] = n
		}
	}
	keep(0)
	for i := range s.Meters {
		keep(s.Meters[i].Limit)
	}
	c.byLimit = kept
}

// uncounted counts the tokens that a limit loses because it denies costs of work that is done.
// Callers that ask with a cost of 0 before the work send such costs. The limit needs charge:
// Always.
type uncounted struct {
	asked  atomic.Bool // a caller has asked with a cost of 0
	tokens atomic.Uint64
}

// Uncounted has those tokens for each meter of a snapshot. An entry is nil for a limit that cannot lose costs: with
// charge: Always, or with a cost of its own.
type Uncounted []*uncounted

// Losses keeps the uncounted tokens of each limit across policies. It is not safe for concurrent use.
type Losses struct{ byLimit map[uint64]*uncounted }

// Tokens returns the uncounted tokens of the limits that have any.
func (l *Losses) Tokens() map[uint64]uint64 {
	all := map[uint64]uint64{}
	for id, u := range l.byLimit {
		if n := u.tokens.Load(); n > 0 {
			all[id] = n
		}
	}
	return all
}

// SetLimits returns the counters for a new snapshot, and keeps those of known limits.
func (l *Losses) SetLimits(s *policy.Snapshot) Uncounted {
	all := make([]*uncounted, len(s.Meters))
	known := make(map[uint64]*uncounted, len(l.byLimit))
	for i := range s.Meters {
		m := &s.Meters[i]
		if m.OwnCost || m.Params.ChargesAlways() {
			continue
		}
		if known[m.Limit] == nil {
			known[m.Limit] = l.byLimit[m.Limit]
		}
		if known[m.Limit] == nil {
			known[m.Limit] = &uncounted{}
		}
		all[i] = known[m.Limit]
	}
	l.byLimit = known
	return all
}

// Count looks for a cost of 0, and for later costs that are not charged.
func (all Uncounted) Count(m *match.Charge, charged bool) {
	if m.Meter == match.OwnMeter || all[m.Meter] == nil {
		return
	}
	switch u := all[m.Meter]; {
	case m.Cost == 0 && !u.asked.Load():
		u.asked.Store(true)
	case m.Cost > 0 && !charged && u.asked.Load():
		u.tokens.Add(uint64(m.Cost))
	}
}
