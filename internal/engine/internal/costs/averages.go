// Package costs says what a request costs if only its response can tell: the estimate to reserve, and the cost to settle.
package costs

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Averages has the average cost of the recent holds of each limit. It also counts the costs that stayed estimates. It is safe
// for concurrent use.
type Averages struct {
	mu   sync.Mutex
	mean map[uint64]float64

	estimates     map[Estimate]uint64 // guarded by mu, like mean
	fromResponses atomic.Bool         // a limit has a response cost
}

// SetLimits notes whether a limit has a response cost, and forgets the limits that are not in a snapshot.
func (c *Averages) SetLimits(s *policy.Snapshot) {
	exists := map[uint64]bool{}
	for i := range s.Meters {
		exists[s.Meters[i].Limit] = true
	}
	c.fromResponses.Store(slices.ContainsFunc(s.Meters, func(m policy.Meter) bool { return m.ResponseCost }))
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.mean, func(id uint64, _ float64) bool { return !exists[id] })
	maps.DeleteFunc(c.estimates, func(e Estimate, _ uint64) bool { return !exists[e.Limit] })
}

func (c *Averages) countEstimate(id uint64, reason Reason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.estimates == nil {
		c.estimates = map[Estimate]uint64{}
	}
	c.estimates[Estimate{id, reason}]++
}

// costMemory is the number of holds in an average. Larger: it follows changes more slowly. Smaller:
// it varies more.
const costMemory = 32

// Observe adds a real cost to the average of a limit.
func (c *Averages) Observe(id uint64, cost limit.Amount) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mean == nil {
		c.mean = map[uint64]float64{}
	}
	mean, known := c.mean[id]
	if !known {
		mean = float64(cost)
	}
	c.mean[id] = mean + (float64(cost)-mean)/costMemory
}

// Of returns the average of a limit, at least 1.
func (c *Averages) Of(id uint64) limit.Amount { return c.Or(id, 1) }

// Or is like Of, but returns a fallback if the limit has no average yet.
func (c *Averages) Or(id uint64, fallback limit.Amount) limit.Amount {
	c.mu.Lock()
	defer c.mu.Unlock()
	mean, known := c.mean[id]
	if !known {
		return fallback
	}
	return max(1, limit.Amount(mean+.5))
}

// FromResponses reports whether a limit has a response cost.
func (c *Averages) FromResponses() bool { return c.fromResponses.Load() }

// Estimate identifies the response costs of a limit that were unknown for one reason.
type Estimate struct {
	Limit  uint64
	Reason Reason
}

// Estimates counts the calls of Settle that did not know the cost.
func (c *Averages) Estimates() map[Estimate]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.estimates)
}
