package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// owner is a node that owns one counter. It keeps the updates of the last check.
type owner struct {
	*estimate.Ledger
	params     decide.Params
	rule       estimate.Rule
	sent       map[int32]estimate.Update // to single nodes
	sentOthers []estimate.Update         // to all other nodes
}

func newOwner(p decide.Params, nodes int, ready limit.Instant) *owner {
	o := &owner{params: p, rule: estimate.NewRule(&p, nodes, delay, false), sent: map[int32]estimate.Update{}}
	o.Ledger = estimate.NewLedger(&o.rule, start, ready)
	return o
}

func (o *owner) apply(at limit.Instant, node int32, seq uint32, rep estimate.Report) (fell float64, ok bool) {
	return o.Apply(&o.params, &o.rule, estimate.Sender{Node: node, Incarnation: 1, Seq: seq}, &rep, at)
}

func (o *owner) level(at limit.Instant) float64 { return o.Level(&o.params, &o.rule, at) }

func (o *owner) usageRate(at limit.Instant) float64 { return o.UsageRate(&o.params, &o.rule, at) }

// check checks the ledger in a pool that predicts unregistered nodes for a second.
func (o *owner) check(at limit.Instant, self, backup int32) {
	o.checkIn(at, estimate.Pool{PredictFor: limit.Second}, self, backup)
}

func (o *owner) checkIn(at limit.Instant, pool estimate.Pool, self, backup int32) {
	clear(o.sent)
	o.sentOthers = nil
	o.Check(&o.params, &o.rule, at, pool, self, backup, o)
}

// Send implements estimate.Recipients.
func (o *owner) Send(node int32, u *estimate.Update) { o.sent[node] = *u }

// SendOthers implements estimate.Recipients.
func (o *owner) SendOthers(u *estimate.Update, _ func(int32) bool) {
	o.sentOthers = append(o.sentOthers, *u)
}

// hourly is a limit without refill during a test.
var hourly = must(decide.FixedWindow(1000, limit.Hour))

func TestForecastsLastForHold(t *testing.T) {
	o := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 3, start)
	o.apply(start, 1, 1, estimate.Report{Used: 10, Rate: 100, Demand: 200, Level: 9990, Generation: 1, Fresh: true})
	o.apply(start, 2, 1, estimate.Report{Used: 10, Rate: 50, Demand: 50, Level: 9980, Generation: 1, Fresh: true})
	near(t, "the level after a second", o.level(start.Add(limit.Second)), 9980-100-50, 1e-6)

	o.NodeDown(&o.params, &o.rule, 2, 0, start.Add(limit.Second))
	o.NodeDown(&o.params, &o.rule, 77, 0, start.Add(limit.Second)) // an unknown node
	near(t, "the level a second after node 2 stopped", o.level(start.Add(2*limit.Second)), 9830-100, 1e-6)

	o.check(start.Add(estimate.Hold), -1, -1)
	if got := o.Sums(); got.UnthrottledRate() != 100 || got.TotalDemand != 200 {
		t.Errorf("within Hold, the sums are %+v, want a rate of 100 and a demand of 200", got)
	}
	o.check(start.Add(estimate.Hold+1), -1, -1)
	if got := o.Sums(); got != (estimate.Sums{}) {
		t.Errorf("after Hold, the sums are %+v, want none", got)
	}
	level := o.level(start.Add(estimate.Hold + limit.Second))
	near(t, "the level after Hold", level, 9980-10*100-50, 1)

	o.apply(start.Add(20*limit.Second), 1, 2, estimate.Report{Used: 310, Generation: 1, Level: 9690})
	near(t, "the level after the next report", o.level(start.Add(20*limit.Second)), 10_000-310-10-50, 1)
}

func TestLedgerIsIdleWhenTheCounterIsFullAgain(t *testing.T) {
	o := newOwner(bucket(10, limit.Second, 100), 3, start)
	o.apply(start, 1, 1, estimate.Report{Level: 0, HandOver: true}) // 10 tokens return in a second
	for _, c := range []struct {
		after limit.Span
		below float64 // a fraction of the burst that is just above the level
		want  bool
	}{{0, .1, false}, {5 * limit.Second, .75, false}, {9 * limit.Second, .95, false}, {11 * limit.Second, 1.01, true}} {
		at := start.Add(c.after)
		if got := o.Idle(&o.params, &o.rule, at); got != c.want {
			t.Errorf("after %v: Idle() = %v, want %v", c.after.Duration(), got, c.want)
		}
		if !o.IsBelow(&o.params, &o.rule, c.below, at) {
			t.Errorf("after %v: IsBelow(%v) = false", c.after.Duration(), c.below)
		}
	}
}
