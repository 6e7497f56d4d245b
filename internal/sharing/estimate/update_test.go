package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestContentOfUpdates(t *testing.T) {
	o := newOwner(must(decide.FixedWindow(10_000, limit.Hour)), 4, start)
	o.apply(start, 1, 1, estimate.Report{Used: 100, Rate: 10, Demand: 30, Level: 9900, Generation: 7, Fresh: true})
	o.apply(start, 2, 1, estimate.Report{Used: 50, Rate: 20, Demand: 40, Level: 9950, Generation: 8, Fresh: true})
	o.check(start, 0, -1)
	for node, want := range map[int32]estimate.Update{
		1: {Level: 9850, Rate: 20, Demand: 40, Others: 1, KnowsNode: true, Seen: 100, Generation: 7},
		2: {Level: 9850, Rate: 10, Demand: 30, Others: 1, KnowsNode: true, Seen: 50, Generation: 8},
	} {
		want.Window = estimate.Window{At: start, State: o.params.Debit(decide.State{}, start, 150).Words()}
		if got := o.sent[node]; got != want {
			t.Errorf("node %d got %+v, want %+v", node, got, want)
		}
	}
	if len(o.sentOthers) > 0 {
		t.Errorf("nodes that do not use the counter got %v, want nothing far from the limit", o.sentOthers)
	}
	if u := o.NewUpdate(&o.params, &o.rule, start); u.KnowsNode || u.Level != 9850 || u.Rate != 30 || u.Demand != 70 {
		t.Errorf("the update for a node without usage is %+v", u)
	}

	// Node 1 is predicted to have used 110.5 tokens. Seen is 110, and the half token is in
	// Level.
	at := start.Add(1_050 * limit.Millisecond)
	o.apply(at, 2, 2, estimate.Report{Used: 9000, Rate: 20, Demand: 40, Level: 500, Generation: 8})
	o.check(at, 0, -1)
	if got, want := o.sent[1], 10_000-9000-110.5+.5; got.Seen != 110 || got.Level != want {
		t.Errorf("node 1 got %+v, want 110 seen tokens and a level of %v", got, want)
	}
}

// Near the end of a fixed window's quota, a part of a token makes up most of the level. The node must still predict the whole
// demand of the others when the next window begins.
func TestAnUpdateAtTheEndOfAQuotaPredictsTheNextWindow(t *testing.T) {
	const demand = 20 // of each of three nodes
	began := start - start%limit.Instant(limit.Second)
	for after := 300 * limit.Millisecond; after < 600*limit.Millisecond; after += 10 * limit.Millisecond {
		o := newOwner(must(decide.FixedWindow(20, limit.Second)), 3, began)
		for seq := range uint32(2) {
			for node := range int32(3) {
				o.apply(began, node+1, seq+1, estimate.Report{Rate: demand, Demand: demand, Level: 20, Fresh: true})
			}
		}
		now := began.Add(after)
		o.check(now, 0, -1)
		u := o.sent[1]
		if got := o.rule.PredictedRate(&u, demand); got < 0.99*2*demand || got > 1.01*2*demand {
			t.Errorf("after %v, the node predicts %.1f tokens a second for the others, want %d", after.Duration(), got, 2*demand)
		}
	}
}
