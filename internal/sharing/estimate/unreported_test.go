package estimate_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Two of four nodes register with a new owner. They know of a usage of 70 tokens per second in
// the whole pool.
func TestUnregisteredNodesArePredicted(t *testing.T) {
	const wait = 25 * limit.Millisecond
	ready := start.Add(wait)
	register := func(used int64, level, rate, othersRate float64) estimate.Report {
		return estimate.Report{
			Used: used, Level: level, Rate: rate, Demand: 2 * rate, Generation: 1,
			Register: true, OthersRate: othersRate, OthersDemand: 2 * othersRate,
		}
	}
	o := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 4, ready)
	o.apply(start, 1, 1, register(100, 900, 10, 60))
	o.apply(start, 2, 1, register(50, 800, 20, 50))
	o.check(start, -1, -1)
	if len(o.sent)+len(o.sentOthers) > 0 {
		t.Errorf("the owner sent %v and %v before the time for registration was over", o.sent, o.sentOthers)
	}
	near(t, "the level, the lowest one registered", o.level(start), 800, 1e-9)

	o.check(ready, -1, -1)
	near(t, "the usage with unregistered nodes", o.Sums().UnthrottledRate(), 70, 1e-3)
	near(t, "the demand with unregistered nodes", o.Sums().TotalDemand, 2*70, 1e-3)
	if len(o.sent) != 2 {
		t.Errorf("the owner updated %d nodes, want both registered ones", len(o.sent))
	}

	o.apply(ready.Add(limit.Millisecond), 3, 1, register(10, 850, 30, 30))
	near(t, "the usage after node 3 has registered", o.Sums().UnthrottledRate(), 70, 1e-3)

	o.check(ready.Add(limit.Second+limit.Millisecond), -1, -1)
	near(t, "the usage of the registered nodes", o.Sums().UnthrottledRate(), 10+20+30, 1e-3)
}

// A node that cannot be reached uses the same part as before, and so does one that has not
// registered: half of the refill if there is not enough for all, else all of its demand.
func TestUnreportedUsageContinues(t *testing.T) {
	for _, c := range []struct {
		name     string
		level    int64   // of a bucket of 1000 with a refill of 1000 per second
		load     float64 // demand as a multiple of the refill
		reported float64 // fraction of their demand that registering nodes report
	}{
		{"enough for all", 900, .5, 1},
		{"enough for all, and no reported demand", 900, .5, 0},
		{"near the limit", 11, 5, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			demand := 1000 * c.load
			rate := min(1000, demand)
			o := newOwner(bucket(1000, limit.Second, 1000), 5, start)
			o.apply(start, 1, 1, estimate.Report{Used: 1000 - c.level, Rate: .5 * rate, Demand: .5 * demand, Generation: 1, Fresh: true})
			o.apply(start, 2, 1, estimate.Report{Rate: .5 * rate, Demand: .5 * demand, Generation: 1, Fresh: true})
			o.apply(start, 1, 2, estimate.Report{Used: 1000 - c.level, Rate: .5 * rate, Demand: .5 * demand, Generation: 1})
			o.NodeUnreachable(&o.params, &o.rule, 2, start)
			near(t, "the usage with an unreachable node", o.usageRate(start), rate, .01*rate)
			near(t, "the level", o.level(start), float64(c.level), 1)

			next := newOwner(o.params, 5, start.Add(1))
			for node := range int32(2) {
				next.apply(start, node, 1, estimate.Report{
					Level: float64(c.level), Rate: .2 * rate, Demand: .2 * demand * c.reported, Generation: 1,
					Register: true, OthersRate: .8 * rate, OthersDemand: .8 * demand,
				})
			}
			next.check(start.Add(1), -1, -1)
			near(t, "the usage with unregistered nodes", next.usageRate(start.Add(1)), rate, .01*rate)
		})
	}
}

// The level rises while nodes register, because their usage is not charged. Their knowledge of
// the other nodes' usage belongs to the lower level that they report.
func TestRegisteredUsageBelongsToTheReportedLevel(t *testing.T) {
	o := newOwner(bucket(1000, limit.Second, 1000), 10, start.Add(30*limit.Millisecond))
	register := func(at limit.Instant, node int32) {
		o.apply(at, node, 1, estimate.Report{
			Level: 12, Rate: 100, Demand: 1000, Generation: 1,
			Register: true, OthersRate: 900, OthersDemand: 9000,
		})
	}
	register(start, 1)
	late := start.Add(30 * limit.Millisecond)
	o.check(late, -1, -1)
	for node := range int32(4) {
		register(late, 2+node)
	}
	near(t, "the demand with five nodes that cannot register", o.Sums().TotalDemand, 1000+9000, 1)
}

func TestARoundingErrorIsNotMistakenForAnUnregisteredNode(t *testing.T) {
	o := newOwner(hourly, 3, start.Add(1))
	o.apply(start, 1, 1, estimate.Report{Level: 900, Rate: 99, Demand: 99, Generation: 1, Register: true, OthersRate: 1, OthersDemand: 1})
	o.check(start.Add(1), -1, -1)
	if got := o.Sums().UnthrottledRate(); got != 99 {
		t.Errorf("the usage is %v, want the 99 of node 1: 1 %% is the rounding of rates", got)
	}
}

// The nodes knew a rate of 4 tokens a second, from a burst. The bucket refills one.
func TestAPredictionStaysWithinWhatABucketHas(t *testing.T) {
	for level, want := range map[float64]float64{0: 1, 20: 3, 50: 4} {
		o := newOwner(must(decide.TokenBucket(60, limit.Minute, 60)), 3, start.Add(1))
		o.apply(start, 1, 1, estimate.Report{Level: level, Generation: 1, Register: true, OthersRate: 4, OthersDemand: 50})
		o.check(start.Add(1), -1, -1)
		near(t, fmt.Sprint("the usage at a level of ", level), o.Sums().UnthrottledRate(), want, 1e-3)
	}
}

// A client uses only one node. That node registers with a rate, and then reports without one. The ledger takes the rate for
// that of the stopped owner, but no node has charged it, so there is nothing to refund.
func TestAStoppedOwnerRefundsNoUsageOfAnotherNode(t *testing.T) {
	ready := start.Add(25 * limit.Millisecond)
	o := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 3, ready)
	o.apply(start, 1, 1, estimate.Report{Used: 100, Level: 800, Rate: 100, Generation: 1, Register: true})
	o.apply(start, 1, 2, estimate.Report{Used: 100, Level: 800, Generation: 1})
	pool := estimate.Pool{PredictFor: 300 * limit.Millisecond, Reachable: 2, OwnerSilentSince: start.Add(-limit.Second)}
	o.checkIn(ready, pool, -1, -1)
	later := ready.Add(pool.PredictFor)
	o.checkIn(later, pool, -1, -1)
	near(t, "the level", o.level(later), 800, 3)
}

// The former owner has stopped. Other nodes have charged its predicted usage of 30 tokens per
// second since. The new owner refunds it when all nodes have registered, or had the time to.
func TestUsageOfAStoppedOwnerIsRefunded(t *testing.T) {
	const wait = 25 * limit.Millisecond
	for _, c := range []struct {
		name        string
		reachable   int // nodes
		silentSince limit.Instant
		ready       float64 // level when the registration is over
		later       float64 // level after another 300 ms
	}{
		{"all nodes have registered", 2, start.Add(-limit.Second), 800 + 30*1.025, 800 + 30*1.025 - 30*.3},
		{"a node may be missing", 3, start.Add(-limit.Second), 800, 800 - 60*.3 + 30*1.325},
		{"the time is unknown", 3, 0, 800, 800 - 60*.3},
	} {
		t.Run(c.name, func(t *testing.T) {
			ready := start.Add(wait)
			o := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 4, ready)
			for i, rate := range []float64{10, 20} {
				o.apply(start, int32(i+1), 1, estimate.Report{
					Used: 100, Level: 800 + 30*.025, Rate: rate, Demand: rate, Generation: 1,
					Register: true, OthersRate: 60 - rate, OthersDemand: 60 - rate,
				})
			}
			pool := estimate.Pool{PredictFor: 300 * limit.Millisecond, Reachable: c.reachable, OwnerSilentSince: c.silentSince}
			o.checkIn(ready, pool, -1, -1)
			near(t, "the level", o.level(ready), c.ready, .1)
			later := ready.Add(pool.PredictFor)
			o.checkIn(later, pool, -1, -1)
			near(t, "the level after 300 ms", o.level(later), c.later, .1)
		})
	}
}
