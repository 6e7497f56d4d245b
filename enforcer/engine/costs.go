package engine

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// costs has the average cost of the recent holds of each limit.
type costs struct {
	mu   sync.Mutex
	mean map[uint64]float64

	estimates     map[Estimates]uint64 // guarded by mu, like mean
	fromResponses atomic.Bool          // see Engine.HasResponseCosts
}

// setLimits notes whether a limit has a response cost, and forgets the limits that are not in a snapshot.
func (c *costs) setLimits(s *policy.Snapshot) {
	exists := map[uint64]bool{}
	for i := range s.Meters {
		exists[s.Meters[i].Limit] = true
	}
	c.fromResponses.Store(slices.ContainsFunc(s.Meters, func(m policy.Meter) bool { return m.ResponseCost }))
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.mean, func(id uint64, _ float64) bool { return !exists[id] })
	maps.DeleteFunc(c.estimates, func(e Estimates, _ uint64) bool { return !exists[e.Limit] })
}

// Estimates identifies the response costs of a limit that were at least their estimate for one reason.
type Estimates struct {
	Limit  uint64
	Reason EstimateReason
}

// EstimatedCosts counts the response costs that this node has settled without knowing them.
func (e *Engine) EstimatedCosts() map[Estimates]uint64 {
	e.costs.mu.Lock()
	defer e.costs.mu.Unlock()
	return maps.Clone(e.costs.estimates)
}

func (c *costs) countEstimate(id uint64, reason EstimateReason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.estimates == nil {
		c.estimates = map[Estimates]uint64{}
	}
	c.estimates[Estimates{id, reason}]++
}

// costMemory is the number of holds in an average. Larger: it follows changes more slowly. Smaller:
// it varies more.
const costMemory = 32

func (c *costs) observe(id uint64, cost limit.Amount) {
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

// Limits returns the IDs of the limits whose tokens are in the hold, without those of the tickets.
func (r *Reservation) Limits() (ids []uint64) {
	for i := range r.parts {
		ids = append(ids, r.parts[i].Counter.Limit)
	}
	return ids
}

// ObserveCost adds the real cost of a hold to the averages of its limits. The owner of a hold does that by itself, but
// a guest owns none.
func (e *Engine) ObserveCost(limits []uint64, cost limit.Amount) {
	for _, id := range limits {
		e.costs.observe(id, cost)
	}
}

// of returns the average of a limit, at least 1.
func (c *costs) of(id uint64) limit.Amount {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(1, limit.Amount(c.mean[id]+.5))
}

// expect sets the cost of a request that does not know it. The average is that of all clients, so it may exceed
// the quota of this one.
func (c *costs) expect(rules *ruleset.Rules, req *request.Request, matched []match.Charge) {
	for i := range matched {
		if m := &matched[i]; m.Meter != match.OwnMeter && !rules.Snapshot.Meters[m.Meter].OwnCost && !hasDescriptorCost(req, m) {
			m.Cost = min(c.of(m.Limit), max(1, m.Quota.Burst))
		}
	}
}
