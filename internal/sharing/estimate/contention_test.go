package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// play sends a request to a node every 300 ms, and returns the time of the last one. Each letter is the outcome of one request:
// a for admitted, and d for denied.
func play(t *testing.T, n *node, outcomes string) (now limit.Instant) {
	t.Helper()
	now = start
	for i, outcome := range outcomes {
		now = now.Add(300 * limit.Millisecond)
		level := 0.0
		if outcome == 'a' {
			level = 3
		}
		n.receive(now, estimate.Update{Level: level, KnowsNode: true, Seen: n.used})
		if admitted := n.request(now, 1); admitted != (outcome == 'a') {
			t.Fatalf("request %d of %s: admitted is %t", i, outcomes, admitted)
		}
	}
	return now
}

func TestAdmissionsMakeUpForDenialsOfAWindow(t *testing.T) {
	for outcomes, want := range map[string]bool{
		"aaaadd":     true,
		"aaadddda":   true,
		"addaddadda": true,
		"aaadaad":    false,
		"aaaddddaaa": false,
	} {
		n := newNode(slidingSecond, 7)
		rep := n.counter().Report(play(t, n, outcomes))
		if predicts := rep.Demand > 0; predicts != want {
			t.Errorf("after %s, the node reports a demand of %v, want a forecast: %t", outcomes, rep.Demand, want)
		}
	}
}

func TestTheForecastOfAWindowEndsWithTheContention(t *testing.T) {
	n := newNode(slidingSecond, 7)
	deniedAt := play(t, n, "aaaadd") // the client counts as above its limit for 1.7 s
	last := deniedAt.Add(1600 * limit.Millisecond)
	n.receive(last, estimate.Update{Level: 3, KnowsNode: true, Seen: n.used})
	if rep := n.counter().Report(last); rep.Demand == 0 {
		t.Fatalf("the report is %+v, want one with a demand", rep)
	}
	if rep, due := n.reportIfDue(last.Add(150 * limit.Millisecond)); !due || rep.Demand > 0 || rep.Rate > 0 {
		t.Errorf("the next report is %+v, and due is %t; want one that ends the forecast", rep, due)
	}
}
