package estimate_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Nodes of the last release expect a hand-over in exactly these fields.
func TestAHandOverRoundTripsThroughAReport(t *testing.T) {
	window := estimate.Window{At: start, State: [3]uint64{8, 9, 10}}
	handOver := estimate.HandOver{Level: 1, Window: window, Past: 2, AsideCode: 3, Rate: 4, Demand: 5, Late: 6, LateAge: 7}
	report := estimate.Report{
		HandOver: true, Register: true,
		Level: 1, Window: window, Generation: 2, Unreported: 3, OthersRate: 4, OthersDemand: 5, Used: 6, Age: 7,
	}
	if got := handOver.AsReport(); got != report {
		t.Errorf("AsReport() = %+v, want %+v", got, report)
	}
	if got := estimate.HandOverIn(&report); got != handOver {
		t.Errorf("HandOverIn() = %+v, want %+v", got, handOver)
	}
}

func TestHandOver(t *testing.T) {
	former := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 3, start)
	former.apply(start, 1, 1, estimate.Report{Used: 3000, Rate: 100, Demand: 300, Level: 7000, Generation: 1, Fresh: true})
	at := start.Add(limit.Second)
	rep := former.HandOver(&former.params, &former.rule, at).AsReport()

	next := newOwner(former.params, 3, at.Add(25*limit.Millisecond))
	next.apply(at, 2, 9, rep)
	near(t, "the level that was handed over", next.level(at), 7000-100, .1)
	if got := next.Records(); got != 0 {
		t.Errorf("%d records, want none: the former owner has used nothing itself", got)
	}
	// Node 1 registers 20 ms later. Its usage until then was predicted.
	at = at.Add(20 * limit.Millisecond)
	near(t, "the level before node 1 registers", next.level(at), 6900-.02*100, .1)
	next.apply(at, 1, 2, estimate.Report{
		Used: 3102, Rate: 100, Demand: 300, Level: 6898, Generation: 1, Register: true,
	})
	next.check(at.Add(25*limit.Millisecond), -1, -1)
	near(t, "the usage", next.Sums().UnthrottledRate(), 100, .1)
	near(t, "the level a second later", next.level(at.Add(limit.Second)), 6898-100, 1)
}

// When all nodes have registered, the owner predicts no further usage. This holds for any
// fraction of requests that the nodes admitted before and after the hand-over.
func TestNoUsageIsPredictedBesidesRegisteredNodes(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name                string
		registerFirst       bool    // before the hand-over
		rate, demand, level float64 // as handed over
	}{
		{"register after it, nothing denied", false, 210, 210, 4},
		{"register after it, half denied", false, 106, 222, 1},
		{"register before it, nothing denied", true, 210, 210, 4},
		{"register before it, half denied", true, 106, 212, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			next := newOwner(bucket(100, limit.Second, 100), 4, start.Add(25*ms))
			handOver := func() {
				next.apply(start.Add(20*ms), 1, 1, estimate.Report{Level: c.level, HandOver: true, Register: true, OthersRate: c.rate, OthersDemand: c.demand})
			}
			register := func() {
				for i := range int32(6) { // three nodes, twice each
					next.apply(start.Add(20*ms), 2+i%3, uint32(i), estimate.Report{
						Used: 500, Level: 1, Rate: 33, Demand: 70, Generation: 1, Register: true, OthersRate: 66, OthersDemand: 140,
					})
				}
			}
			steps := []func(){handOver, register}
			if c.registerFirst {
				slices.Reverse(steps)
			}
			for _, step := range steps {
				step()
			}
			next.check(start.Add(30*ms), -1, -1)
			near(t, "the usage if nothing were denied", next.Sums().UnthrottledRate(), 3*70, 1e-6)
			near(t, "the demand", next.Sums().TotalDemand, 3*70, 1e-6)
			near(t, "the level half a second later", next.level(start.Add(500*ms)), 0, 5)
		})
	}
}

// Two nodes use 10 tokens per second each, and register with the next owner at a level of 7000.
// The former owner hands over half a second later. It has predicted their usage, so its level
// is 6990. Only usage that it does not know is subtracted.
func TestLateHandOverContainsPredictedUsage(t *testing.T) {
	const late = limit.Second / 2
	for _, c := range []struct {
		name   string
		node   int32 // that reports just before the hand-over; 0: none
		report estimate.Report
		want   float64 // level afterwards
	}{
		{name: "all as predicted", want: 6990},
		{"node 1 used 20 instead of 5", 1, estimate.Report{Used: 1020, Rate: 10, Level: 6990, Generation: 1}, 6990 - 15},
		{"node 1 used 3 instead of 5", 1, estimate.Report{Used: 1003, Rate: 10, Level: 6990, Generation: 1}, 6990 + 2},
		{"node 3 is new and used 20", 3, estimate.Report{Used: 20, Level: 6980, Generation: 1, Fresh: true}, 6990 - 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			ready := start.Add(25 * limit.Millisecond)
			next := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 4, ready)
			for node := range int32(2) {
				next.apply(start, 1+node, 1, estimate.Report{Used: 1000, Rate: 10, Level: 7000, Generation: 1, Register: true, OthersRate: 10})
			}
			next.check(ready, -1, -1)
			at := start.Add(late)
			if c.node != 0 {
				next.apply(at, c.node, 2, c.report)
			}
			next.apply(at, 4, 1, estimate.Report{Level: 6990, HandOver: true, Register: true, OthersRate: 20})
			near(t, "the level", next.level(at), c.want, 1e-6)
		})
	}
}

// Both sides of a split pool had an owner. When the pool is whole again, one of them hands over
// to the other, whose level contains the usage of all nodes already.
func TestHandOverToAnOldLedgerHasNoEffect(t *testing.T) {
	o := newOwner(bucket(1000, limit.Second, 1000), 4, start)
	for i := range 100 { // 500 tokens per second
		at := start.Add(limit.Span(i) * 100 * limit.Millisecond)
		o.apply(at, 1, uint32(i), estimate.Report{Used: int64(50 * i), Rate: 500, Demand: 500, Level: 1000, Generation: 1, Fresh: i == 0})
	}
	at := start.Add(10 * limit.Second)
	before := o.level(at)
	o.apply(at, 2, 1, estimate.Report{Level: 990, OthersRate: 300, OthersDemand: 300, HandOver: true, Register: true})
	near(t, "the level", o.level(at), min(before, 990), 20)
}

// A node returns from the other side of a split pool, where it reported to another owner. The
// bucket was full here, so its usage is refunded. This holds also if its forecast has just
// ended.
func TestUsageOnTheOtherSideIsRefundedIfTheBucketWasFull(t *testing.T) {
	for _, away := range []limit.Span{5 * limit.Second, estimate.Hold, estimate.Hold + limit.Second} {
		t.Run(away.Duration().String(), func(t *testing.T) {
			o := newOwner(bucket(1000, limit.Second, 1000), 4, start)
			o.apply(start, 1, 1, estimate.Report{Used: 10, Rate: 300, Demand: 300, Level: 990, Generation: 1, Fresh: true})
			at := start
			for end := start.Add(away); at < end; {
				at = at.Add(limit.Second / 2)
				o.check(at, -1, -1)
			}
			used := int64(400 * away / limit.Second) // a third more than predicted
			o.apply(at, 1, 2, estimate.Report{
				Used: 10 + used, Rate: 400, Demand: 400, Level: 1000, Age: 100 * limit.Millisecond, Generation: 1, Register: true,
			})
			near(t, "the level", o.level(at), 1000, 1)
		})
	}
}

// The tokens of a sliding window return a window after they were used, and not a window after
// the counter got its next owner.
func TestNextOwnerKnowsWhenASlidingWindowWasUsed(t *testing.T) {
	p := must(decide.SlidingWindow(300, limit.Second))
	register := func(former *owner, at limit.Instant) estimate.Report {
		return estimate.Report{Used: 300, Level: former.level(at), Generation: 1, Register: true}
	}
	for name, begin := range map[string]func(next, former *owner, used decide.State, at limit.Instant){
		"handed over": func(next, former *owner, _ decide.State, at limit.Instant) {
			next.apply(at, 1, 1, former.HandOver(&former.params, &former.rule, at).AsReport())
		},
		"not handed over": func(next, former *owner, used decide.State, at limit.Instant) {
			next.Seed(&next.params, &next.rule, &estimate.Estimate{}, used, at)
			next.apply(at, 1, 1, register(former, at))
		},
		"handed over after a node registered": func(next, former *owner, used decide.State, at limit.Instant) {
			next.Seed(&next.params, &next.rule, &estimate.Estimate{}, used, at)
			next.apply(at, 1, 1, register(former, at))
			next.apply(at, 2, 1, former.HandOver(&former.params, &former.rule, at).AsReport())
		},
	} {
		for _, phase := range []limit.Span{0, 50 * limit.Millisecond, 300 * limit.Millisecond} {
			t.Run(fmt.Sprint(name, phase.Duration()), func(t *testing.T) {
				at := start.Add(phase)
				var used decide.State
				for i := range limit.Span(150) { // half of the tokens in the first third of a second
					used = p.Debit(used, at.Add(-limit.Second+i*limit.Second/450), 1)
				}
				for i := range limit.Span(150) { // the other half in the remaining two thirds
					used = p.Debit(used, at.Add(-limit.Second*2/3+i*limit.Second*2/3/150), 1)
				}
				former, next := newOwner(p, 3, at.Add(1)), newOwner(p, 3, at.Add(25*limit.Millisecond))
				former.Seed(&former.params, &former.rule, &estimate.Estimate{}, used, at)
				begin(next, former, used, at)
				for _, after := range []limit.Span{0, 100 * limit.Millisecond, 400 * limit.Millisecond, 800 * limit.Millisecond, limit.Second} {
					at := at.Add(after)
					near(t, fmt.Sprint("the level after ", after.Duration()), next.level(at), former.level(at), 8)
				}
			})
		}
	}
}
