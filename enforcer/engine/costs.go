package engine

import (
	"sync"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// costs has the average cost of the recent holds of each limit.
type costs struct {
	mu   sync.Mutex
	mean map[uint64]float64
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
func (c *costs) expect(rules *ruleset, req *request.Request, matched []match.Charge) {
	for i := range matched {
		if m := &matched[i]; m.Meter != match.OwnMeter && !rules.snapshot.Meters[m.Meter].OwnCost && !hasDescriptorCost(req, m) {
			m.Cost = min(c.of(m.Limit), max(1, m.Quota.Burst))
		}
	}
}
