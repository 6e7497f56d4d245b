package estimate_test

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Nodes report the demand near the limit, where most of these requests are denied.
func TestTheReportedDemand(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name     string
		requests int
		gap      limit.Span
		pause    limit.Span // after the last request
		min, max float64    // tokens per second
	}{
		{"100 requests per second", 200, 10 * ms, 0, 95, 105},
		{"the first 20 ms of 1000 per second", 20, ms, 0, 600, 1400},
		{"1 request per second", 10, limit.Second, 0, .85, 1.15},
		{"a pause of 50 ms, which may be random", 200, 10 * ms, 50 * ms, 80, 105},
		{"a pause of 1 s, which is not random", 200, 10 * ms, limit.Second, 0, 10},
		{"a pause of 40 s", 200, 10 * ms, 40 * limit.Second, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(bucket(20, limit.Second, 20), 3)
			n.receive(start, estimate.Update{Level: 0, Rate: 20, Demand: 1})
			now := start
			for range c.requests {
				now = now.Add(c.gap)
				n.request(now, 1)
				n.counter().Due(now)
			}
			for end := now.Add(c.pause); now < end; {
				now = min(end, now.Add(limit.Second/2))
				n.counter().Settle(now)
				n.counter().Report(now)
			}
			if got := n.counter().Report(now).Demand; got < c.min || got > c.max {
				t.Errorf("the node reports a demand of %v, want %v to %v", got, c.min, c.max)
			}
		})
	}
}

// Two requests can arrive together by chance, so they are no reason to predict 333 per second.
func TestTwoRequestsAreNotADemand(t *testing.T) {
	n := newNode(bucket(15, 10*limit.Second, 15), 10)
	now := start
	request := func(times int) {
		for range times {
			now = now.Add(3 * limit.Millisecond)
			n.request(now, 1)
		}
	}
	n.estimate.Contend(now) // otherwise a slow limit has no forecast
	request(2)
	if got := n.counter().Report(now).Demand; got > 0 {
		t.Errorf("after two requests, the node reports a demand of %v", got)
	}
	request(3)
	if got := n.counter().Report(now).Demand; got == 0 {
		t.Error("after five requests in 15 ms, the node reports no demand")
	}
}

// A forecast needs enough requests, however many tokens they cost.
func TestTheRateOfLargeCosts(t *testing.T) {
	for _, c := range []struct {
		name  string
		costs []limit.Amount
		want  bool
	}{
		{"one", []limit.Amount{3000}, false},
		{"two", []limit.Amount{3000, 2000}, false},
		{"one among small ones", []limit.Amount{1, 1, 1, 3000, 1, 1, 1}, false},
		{"twelve", slices.Repeat([]limit.Amount{300, 200}, 6), true},
	} {
		n := newNode(bucket(100_000, limit.Hour, 100_000), 3)
		now := start
		n.receive(now, estimate.Update{Level: 100_000})
		n.estimate.Contend(now) // otherwise a slow limit has no forecast
		for _, cost := range c.costs {
			now = now.Add(limit.Millisecond)
			n.request(now, cost)
		}
		if got := n.counter().Report(now).Rate; got > 0 != c.want {
			t.Errorf("%s: the node reports a rate of %v", c.name, got)
		}
	}
}
