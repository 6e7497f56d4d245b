package estimate_test

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestReports(t *testing.T) {
	type step struct {
		at    limit.Span
		from  estimate.Sender
		rep   estimate.Report
		want  float64 // level after the report
		stale bool    // a newer report has arrived before
	}
	ms := limit.Millisecond
	node := func(n int32, incarnation, seq uint32) estimate.Sender {
		return estimate.Sender{Node: n, Incarnation: incarnation, Seq: seq}
	}
	fresh := func(used int64, level float64) estimate.Report {
		return estimate.Report{Used: used, Level: level, Generation: 1, Fresh: true}
	}
	old := func(used int64, level float64) estimate.Report {
		return estimate.Report{Used: used, Level: level, Generation: 1}
	}
	generation := func(n uint16, rep estimate.Report) estimate.Report { rep.Generation = n; return rep }
	for _, c := range []struct {
		name  string
		steps []step
	}{
		{"a report replaces the previous one", []step{
			{from: node(1, 1, 1), rep: fresh(10, 990), want: 990},
			{at: ms, from: node(1, 1, 2), rep: fresh(25, 975), want: 975},
		}},
		{"the usage of all nodes adds up", []step{
			{from: node(1, 1, 1), rep: fresh(10, 990), want: 990},
			{from: node(2, 1, 1), rep: fresh(20, 980), want: 1000 - 10 - 20},
		}},
		{"the next report contains the tokens of a lost one", []step{
			{from: node(1, 1, 1), rep: fresh(10, 990), want: 990},
			{at: ms, from: node(1, 1, 3), rep: old(40, 960), want: 960},
		}},
		{"a late report changes nothing", []step{
			{from: node(1, 1, 3), rep: fresh(40, 960), want: 960},
			{at: ms, from: node(1, 1, 2), rep: fresh(10, 990), want: 960, stale: true},
		}},
		{"sequence numbers wrap around", []step{
			{from: node(1, 1, math.MaxUint32), rep: fresh(10, 990), want: 990},
			{from: node(1, 1, 1), rep: fresh(20, 980), want: 980},
			{from: node(1, 1, math.MaxUint32), rep: fresh(10, 990), want: 980, stale: true},
		}},
		{"refunded tokens raise the level up to the burst", []step{
			{from: node(1, 1, 1), rep: fresh(30, 970), want: 970},
			{at: ms, from: node(1, 1, 2), rep: fresh(10, 990), want: 990},
			{at: 2 * ms, from: node(1, 1, 3), rep: fresh(-500, 1000), want: 1000},
		}},
		{"a restarted node counts from 0, and its earlier usage stays charged", []step{
			{from: node(1, 1, 900), rep: fresh(30, 970), want: 970},
			{at: ms, from: node(1, 2, 1), rep: fresh(5, 995), want: 970 - 5},
			{at: ms, from: node(1, 2, 2), rep: fresh(6, 994), want: 970 - 6},
		}},
		{"a new estimate of the same node counts from 0 too", []step{
			{from: node(1, 1, 1), rep: fresh(30, 970), want: 970},
			{at: ms, from: node(1, 1, 2), rep: generation(2, fresh(5, 965)), want: 970 - 5},
			{at: ms, from: node(1, 1, 3), rep: generation(2, fresh(7, 963)), want: 970 - 7},
		}},
		{"the level of a node with old usage counts, and not that usage", []step{
			{from: node(1, 1, 1), rep: old(400, 300), want: 300},
			{from: node(1, 1, 2), rep: old(410, 290), want: 290},
			{from: node(2, 1, 1), rep: old(100, 900), want: 290},
		}},
		{"an overdraft is at most the burst, if that is also the refill of an hour", []step{
			{from: node(1, 1, 1), rep: fresh(900, 100), want: 100},
			{from: node(2, 1, 1), rep: fresh(900, 100), want: 100 - 900},
			{from: node(3, 1, 1), rep: fresh(900, 100), want: -1000},
		}},
		{"only the first hand-over sets the level", []step{
			{from: node(1, 1, 1), rep: estimate.Report{Level: 600, HandOver: true, Register: true}, want: 600},
			{from: node(1, 1, 1), rep: estimate.Report{Level: 800, HandOver: true, Register: true}, want: 600},
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOwner(hourly, 3, start)
			for i, s := range c.steps {
				at := start.Add(s.at)
				before := o.level(at)
				fell, ok := o.Apply(&o.params, &o.rule, s.from, &s.rep, at)
				if ok == s.stale {
					t.Fatalf("step %d: Apply() = %v, want %v", i, ok, !s.stale)
				}
				near(t, "the level", o.level(at), s.want, 1e-9)
				near(t, "the fall of the level", fell, before-s.want, 1e-9)
			}
		})
	}
}
