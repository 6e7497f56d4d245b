package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// usage is the first report of a node that uses a rate and has the same demand.
func usage(used int64, level, rate float64) estimate.Report {
	return estimate.Report{Used: used, Level: level, Rate: rate, Demand: rate, Generation: 1, Fresh: true}
}

func TestWhichNodesGetUpdates(t *testing.T) {
	ms := limit.Millisecond
	s := limit.Second
	type step struct {
		at     limit.Span
		node   int32 // that reports; 0: none
		rep    estimate.Report
		want   []int32 // nodes that get an update
		others bool    // all other nodes get one too
	}
	wide := must(decide.FixedWindow(100_000, 100*s)) // 1000 per second
	for _, c := range []struct {
		name   string
		params decide.Params
		steps  []step
	}{
		{"a node with a forecast gets one at once", wide, []step{
			{node: 1, rep: usage(1000, 99_000, 5), want: []int32{1}},
			{at: 50 * ms},
		}},
		{"a node without a forecast gets none", wide, []step{
			{node: 1, rep: usage(1000, 99_000, 0)},
			{at: 50 * ms},
			{at: 6 * s},
		}},
		{"a node with a correct estimate gets no second one", wide, []step{
			{node: 1, rep: usage(1000, 99_000, 5), want: []int32{1}},
			{at: 100 * ms, node: 1, rep: usage(1010, 98_990, 5)},
		}},
		{"the usage of another node makes an estimate wrong", wide, []step{
			{node: 1, rep: usage(1000, 99_000, 5), want: []int32{1}},
			{at: ms, node: 2, rep: usage(1000, 98_000, 0)},
			{at: 2 * ms, node: 2, rep: usage(12_000, 87_000, 0), want: []int32{1, 2}}, // node 2 must report precisely now
			{at: 3 * ms, node: 2, rep: usage(13_000, 86_000, 0)},
		}},
		{"a node that reports a wrong level gets one", wide, []step{
			{node: 1, rep: usage(1000, 99_000, 5), want: []int32{1}},
			{at: ms, node: 1, rep: usage(1000, 70_000, 5), want: []int32{1}}, // the ledger has 99,000
			{at: 2 * ms},
		}},
		{"a node knows its own usage", wide, []step{
			{node: 1, rep: usage(1000, 99_000, 5), want: []int32{1}},
			{at: ms, node: 1, rep: usage(31_000, 69_000, 5)},
		}},
		{"below half the burst, all nodes get one", hourly, []step{
			{node: 1, rep: usage(50, 950, 0)},
			{at: ms, node: 1, rep: usage(490, 510, 0), want: []int32{1}},
			{at: 2 * ms, node: 1, rep: usage(510, 490, 0), others: true},
			{at: 3 * ms, node: 1, rep: usage(511, 489, 0), others: true}, // each token counts for a low-rate limit
			{at: 4 * ms},
		}},
		{"near the limit, the request for precise reports is repeated only while clients use the counter", hourly, []step{
			{node: 1, rep: usage(600, 400, 0), want: []int32{1}, others: true},
			{at: 2 * s, node: 2, rep: usage(1, 399, 0), want: []int32{1, 2}, others: true},
			{at: 4 * s, node: 2, rep: usage(2, 398, 0), want: []int32{1}, others: true},
			{at: 5 * s, want: []int32{2}},
			{at: 8 * s},
			{at: 60 * s},
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOwner(c.params, 3, start)
			for i, step := range c.steps {
				at := start.Add(step.at)
				if step.node != 0 {
					o.apply(at, step.node, uint32(i), step.rep)
				}
				o.check(at, -1, -1)
				if len(o.sent) != len(step.want) || len(o.sentOthers) > 0 != step.others {
					t.Fatalf("step %d: sent %v, and %d times to all others; want %v and %v", i, o.sent, len(o.sentOthers), step.want, step.others)
				}
				for _, node := range step.want {
					if _, ok := o.sent[node]; !ok {
						t.Fatalf("step %d: sent %v, want one to node %d", i, o.sent, node)
					}
				}
			}
		})
	}
}

func TestOwnNodeIsUpdatedForEachToken(t *testing.T) {
	o := newOwner(hourly, 3, start)
	checkAt := func(at limit.Instant, event string, want bool) {
		t.Helper()
		o.check(at, 0, -1)
		if _, ok := o.sent[0]; ok != want || len(o.sent) > 1 {
			t.Errorf("%s: sent %v, want an update of node 0: %v", event, o.sent, want)
		}
	}
	o.apply(start, 0, 1, usage(1, 999, 0))
	checkAt(start, "first report", true)
	checkAt(start.Add(limit.Millisecond), "no change", false)
	o.apply(start.Add(2*limit.Millisecond), 1, 1, usage(1, 998, 0))
	checkAt(start.Add(2*limit.Millisecond), "another node used a token", true)
	o.apply(start.Add(3*limit.Millisecond), 0, 2, usage(2, 997, 0))
	checkAt(start.Add(3*limit.Millisecond), "the node used a token itself", false)
}

func TestBackupIsUpdatedForEachEighthOfTheBurst(t *testing.T) {
	o := newOwner(hourly, 3, start)
	updates := 0
	for used := int64(1); used <= 480; used++ {
		at := start.Add(limit.Span(used) * limit.Millisecond)
		o.apply(at, 1, uint32(used), usage(used, float64(1000-used), 0))
		o.check(at, 1, 2)
		if u, ok := o.sent[2]; ok {
			updates++
			near(t, "the level in the backup's copy", u.Level, float64(1000-used), 1e-9)
			near(t, "the usage at this update", float64(used), float64(updates)*1000/8, 1)
		}
	}
	if updates != 480*8/1000 {
		t.Errorf("%d updates for 480 of 1000 tokens, want 3", updates)
	}
	o.check(start.Add(limit.Second), 1, 1)
	if len(o.sent) > 0 {
		t.Errorf("sent %v: an owner that is its own backup needs no copy", o.sent)
	}
}

func TestNodesGetFewerUpdatesInLargePools(t *testing.T) {
	updatesPerNode := func(nodes int) float64 {
		o := newOwner(bucket(100, limit.Second, 100), nodes, start)
		sent := 0
		for i := range 2000 {
			at := start.Add(limit.Span(i) * limit.Millisecond)
			node := int32(i % nodes)
			o.apply(at, node, uint32(i), usage(int64(i/nodes+1), 50, 100/float64(nodes)))
			o.check(at, -1, -1)
			sent += len(o.sent)
		}
		return float64(sent) / float64(nodes)
	}
	few, many := updatesPerNode(60), updatesPerNode(600)
	if many > few/2 {
		t.Errorf("%.0f updates for each of 600 nodes, and %.0f for each of 60; want at most half", many, few)
	}
}

func TestBackupIsRenewed(t *testing.T) {
	o := newOwner(hourly, 5, start)
	wantCopy := func(event string, backup int32, level float64) {
		t.Helper()
		o.check(start, 1, backup)
		if !o.sent[backup].Backup || o.sent[backup].Level != level {
			t.Errorf("%s: sent %v, want a copy with %v tokens for node %d", event, o.sent, level, backup)
		}
		o.check(start, 1, backup)
		if len(o.sent) > 0 {
			t.Errorf("%s: the next check sent %v, want nothing", event, o.sent)
		}
	}
	o.apply(start, 1, 1, usage(200, 800, 0))
	wantCopy("after usage", 2, 800)
	wantCopy("with another backup", 3, 800)
	o.apply(start, 4, 1, estimate.Report{HandOver: true, Register: true, Level: 600}) // without the 200 of node 1
	wantCopy("after a late hand-over", 3, 400)
}
