package fair

import (
	"math"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// control finds the water level of a rate from reports. Only the owner has the reports of other nodes.
//
//	water level = (capacity - usage of the free clients) / weights of the clients that are held back
//
// Neither measurement depends on the water level, so late reports cause no oscillation.
type control struct {
	rule           *Rule
	active, denied census
	reports        []report // the latest of each node

	mean   usage   // of the pool, per second
	cost   float64 // mean tokens of a call
	credit float64 // tokens by which the pool stayed below the capacity; negative above it
}

type report struct {
	from int32
	at   limit.Instant
	usage
}

func newControl(r *Rule) control {
	return control{rule: r, active: make(census, len(r.Classes)), denied: make(census, len(r.Classes)), cost: 1}
}

// receive stores a Usage or a Sample.
func (c *control) receive(now limit.Instant, from int32, m *message) {
	switch {
	case m.kind == kindUsage:
		c.reports = append(slices.DeleteFunc(c.reports, func(r report) bool { return r.from == from }), report{from, now, m.usage})
	case int(m.variant) >= len(c.active): // the sender has another version of the policy
	case m.kind == kindActive:
		c.active.add(now, m.variant, m.sample)
	default:
		c.denied.add(now, m.variant, m.sample)
	}
}

// expire forgets old reports and clients. It reports whether any client is active.
func (c *control) expire(now limit.Instant) bool {
	c.reports = slices.DeleteFunc(c.reports, func(r report) bool { return now.Sub(r.at) > reportTime })
	since := now.Add(-max(minActiveTime, c.rule.BurstTime) - interval)
	c.denied.expire(since)
	return c.active.expire(since)
}

// guaranteed returns the water level at which all active clients could use their shares.
func (c *control) guaranteed() float64 {
	return c.rule.levelFor(c.rule.Total, c.active.count(countMargin))
}

func (c *control) latest() (sum usage) {
	for _, r := range c.reports {
		sum = sum.plus(r.usage, 1)
	}
	return sum
}

// restart drops the averages, which a new owner does not have.
func (c *control) restart() {
	c.mean = c.latest()
	c.credit = 0
}

// next returns the water level that follows another one after d seconds.
func (c *control) next(level, d float64) float64 {
	total := c.rule.Total
	latest := c.latest()
	if latest.calls > 0 && latest.tokens > 0 {
		c.cost += (latest.tokens/latest.calls - c.cost) * min(1, latest.calls*d/averageRequests)
	}
	averageTime := max(minAverageTime, averageRequests*c.cost/total)
	c.mean = c.mean.plus(latest.plus(c.mean, -1), 1-math.Exp(-d/averageTime))
	c.credit = max(-total*averageTime, min(total*averageTime, c.credit+(total-latest.free-latest.held*level)*d))
	if sumOf(c.denied.count(1)) == 0 {
		c.credit = min(0, c.credit) // no client wanted the rest
	}
	rest := total + c.credit/(repayTimes*averageTime) - c.mean.free
	highest := min(total, level*math.Pow(maxRise, d/averageTime))
	switch {
	case rest <= 0:
		level = 0
	case rest < highest*c.mean.held:
		level = rest / c.mean.held
	default:
		level = highest
	}
	return max(level, c.guaranteed())
}
