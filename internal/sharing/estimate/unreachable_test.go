package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Two nodes share a refill of 1000 tokens per second, and the owner cannot reach node 2 for five
// seconds. It charges 500 per second for it. When node 2 returns, only more than that is
// charged.
func TestReturningNodeIsChargedOnce(t *testing.T) {
	const away = 5 * limit.Second
	for name, c := range map[string]struct {
		used int64   // by node 2 meanwhile
		want float64 // level after its report; the target level is 12
	}{
		"as much as predicted": {2500, 12},
		"more":                 {2800, 12 - 300},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOwner(bucket(1000, limit.Second, 1000), 2, start)
			report := func(at limit.Instant, node int32, seq uint32, used int64, returns bool) {
				o.apply(at, node, seq, estimate.Report{
					Used: 494 + used, Level: 12, Rate: 500, Demand: 5000, Generation: 1, Fresh: seq == 1, Register: returns,
				})
			}
			report(start, 1, 1, 0, false)
			report(start, 2, 1, 0, false)
			o.NodeUnreachable(&o.params, &o.rule, 2, start)
			now := start
			for seq := uint32(2); now < start.Add(away); seq++ {
				now = now.Add(100 * limit.Millisecond)
				report(now, 1, seq, int64(now.Sub(start)/limit.Millisecond)/2, false)
				o.checkIn(now, estimate.Pool{PredictFor: estimate.Hold, Minority: true}, 1, -1)
			}
			near(t, "the level during the partition", o.level(now), 12, 10)
			report(now, 2, 2, c.used, true)
			near(t, "the level after the report of node 2", o.level(now), c.want, 10)
		})
	}
}

// Node 1 uses 100 tokens per second and node 2 uses 50, from a level of 9980. After a second,
// node 2 is declared down, and its predicted usage since it became silent is refunded. Half a
// second later, node 2 turns out to be reachable. Its predicted usage is charged again.
func TestStoppedNodeIsRefunded(t *testing.T) {
	at := func(ms limit.Span) limit.Instant { return start.Add(ms * limit.Millisecond) }
	const predicted = 9980 - 100 - 50
	for _, c := range []struct {
		name        string
		silentSince limit.Instant
		unreachable bool    // before: it may have used the tokens
		down        float64 // level after a second
	}{
		{"silent since an unknown time", 0, false, predicted},
		{"silent for 0.4 s", at(600), false, predicted + .4*50},
		{"silent since its report", start, false, predicted + 50},
		{"silent since before its report", start.Add(-limit.Second), false, predicted + 50},
		{"silent since now", at(1000), false, predicted},
		{"unreachable until now", at(600), true, predicted},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 3, start)
			o.apply(start, 1, 1, estimate.Report{Used: 10, Rate: 100, Demand: 200, Level: 9990, Generation: 1, Fresh: true})
			o.apply(start, 2, 1, estimate.Report{Used: 10, Rate: 50, Demand: 50, Level: 9980, Generation: 1, Fresh: true})
			if c.unreachable {
				o.NodeUnreachable(&o.params, &o.rule, 2, start)
			}
			o.NodeDown(&o.params, &o.rule, 2, c.silentSince, at(1000))
			near(t, "the level when node 2 is down", o.level(at(1000)), c.down, 1e-6)
			o.NodeDown(&o.params, &o.rule, 2, c.silentSince, at(1200)) // no effect
			near(t, "the level 0.5 s later", o.level(at(1500)), c.down-.5*100, 1e-6)
			o.NodeNotDown(&o.params, &o.rule, 2, at(1500))
			near(t, "the level when node 2 is reachable", o.level(at(1500)), 9980-1.5*(100+50), 1e-6)
			near(t, "the level a second later", o.level(at(2500)), 9980-2.5*(100+50), 1e-6)
		})
	}
}
