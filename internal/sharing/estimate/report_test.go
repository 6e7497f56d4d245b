package estimate_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// The demand here is 2000 per second, and 1000 refill. A node reports its part of the refill, even
// while it admits slightly more or less to correct the level.
func TestTheReportedRate(t *testing.T) {
	const rate, demand = 1000, 2000
	for _, c := range []struct {
		name          string
		level, others float64 // tokens left, and demand at the other node
		want          float64
	}{
		{"half of the demand is here", 11, 2000, 500},
		{"the same above the target level", 29, 2000, 500},
		{"the same below the target level", 4, 2000, 500},
		{"a quarter of the demand is here", 11, 6000, 250},
		{"nodes admit all requests", 900, 2000, demand},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(bucket(rate, limit.Second, rate), 2)
			now := start
			for range 2 * demand {
				now = now.Add(limit.Second / demand)
				n.receive(now, estimate.Update{Level: c.level, Rate: rate / 2, Demand: c.others, Others: 1, KnowsNode: true, Seen: n.estimate.Used(), Generation: 1})
				n.request(now, 1)
			}
			near(t, "the reported rate", n.counter().Report(now).Rate, c.want, c.want*.05)
		})
	}
}

// Demand changes decisions only where nodes deny requests, or soon may. There, it is reported
// without delay.
func TestDemandIsReportedIfTheCounterMayComeNearItsLimit(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name   string
		gap    limit.Span // between requests, for two seconds
		update estimate.Update
		want   bool
	}{
		{"20 requests per second at 3 nodes", 50 * ms, estimate.Update{Level: 990, Others: 2}, false},
		{"200 at 10 nodes, if all get as many", 5 * ms, estimate.Update{Level: 990, Others: 9}, true},
		{"the other nodes have much demand", 50 * ms, estimate.Update{Level: 990, Demand: 2000, Others: 2}, true},
		{"less than half of the burst is left", 50 * ms, estimate.Update{Level: 300, Rate: 1000, Others: 2}, true},
		{"the owner requests precise reports", 50 * ms, estimate.Update{Level: 990, Others: 2, Precise: true}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(bucket(1000, limit.Second, 1000), 10)
			now := start
			for at := limit.Span(0); at < 2*limit.Second; at += c.gap {
				now = start.Add(at)
				n.receive(now, c.update)
				n.request(now, 1)
			}
			if got := n.counter().BatchingDelay(now) < estimate.RoutineDelay; got != c.want {
				t.Errorf("urgent: %v, want %v", got, c.want)
			}
			if got := n.counter().Report(now).Demand > 0; got != c.want {
				t.Errorf("demand is reported: %v, want %v", got, c.want)
			}
		})
	}
}

func TestALargeCostIsReportedWithoutDelay(t *testing.T) {
	for _, c := range []struct {
		cost limit.Amount
		want bool
	}{{2, false}, {300, true}} {
		n := newNode(bucket(1000, limit.Second, 1000), 10)
		n.receive(start, estimate.Update{Level: 1000, Others: 2})
		n.request(start, c.cost)
		if got := n.counter().BatchingDelay(start) < estimate.RoutineDelay; got != c.want {
			t.Errorf("%d of 1000 tokens: urgent %v, want %v", c.cost, got, c.want)
		}
	}
}

// One request of 20 tokens looks like 600 tokens a second. Beside the demand of another node, the owner would charge that
// as usage, and empty this bucket before the next request.
func TestOneCostlyRequestStartsNoForecast(t *testing.T) {
	n := newNode(bucket(1000, limit.Minute, 1000), 3)
	n.receive(start, estimate.Update{Level: 1000, Demand: 600, Others: 2})
	n.request(start, 20)
	if rep := n.counter().Report(start); rep.Demand > 0 || rep.Rate > 0 {
		t.Errorf("the report has a demand of %v and a rate of %v, want none", rep.Demand, rep.Rate)
	}
}

// Near the limit, a report waits for others only if hardly any request is expected meanwhile. For a
// low-rate limit, even one request is too many.
func TestUrgentReportsWaitWhileRequestsAreRare(t *testing.T) {
	low, high := bucket(5, limit.Minute, 5), bucket(100, limit.Second, 100)
	for _, c := range []struct {
		name   string
		params decide.Params
		demand float64 // tokens per second
		want   limit.Span
	}{
		{"a low-rate limit with 4 requests per second", low, 4, estimate.RareDelay},
		{"a low-rate limit with 8 requests per second", low, 8, 0},
		{"100 per second with 8 requests per second", high, 8, estimate.RareDelay},
		{"100 per second with 80 requests per second", high, 80, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(c.params, 50)
			n.receive(start, estimate.Update{Level: .5, Demand: c.demand, Others: 49})
			if got := n.counter().BatchingDelay(start); got != c.want {
				t.Errorf("BatchingDelay() = %v, want %v", got.Duration(), c.want.Duration())
			}
		})
	}
}

func TestRoundIsIdempotentAndClose(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.Float64Range(0, 1e12).Draw(t, "rate")
		once := estimate.Round(rate)
		if twice := estimate.Round(once); twice != once {
			t.Fatalf("Round(%v) = %v, but Round(%v) = %v", rate, once, once, twice)
		}
		if rate > 1e-30 && math.Abs(once/rate-1) > 1./65_000 {
			t.Fatalf("Round(%v) = %v, want an error of at most 1 part in 65,000", rate, once)
		}
	})
	for _, rate := range []float64{-1, 0, math.Inf(-1)} {
		if got := estimate.Round(rate); got != 0 {
			t.Errorf("Round(%v) = %v, want 0", rate, got)
		}
	}
}
