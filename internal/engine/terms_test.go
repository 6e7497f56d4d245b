package engine_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// This file tests strict windows, time zones and large amounts in pools.

// newCurrentPool returns a pool of this release with one limit.
func newCurrentPool(t *testing.T, nodes int, l policy.Limit) *pool {
	t.Helper()
	p := newPool(t, 1, nodes, lan, compile(t, l))
	p.Run(4 * limit.Second)
	return p
}

func window(algorithm, sharing string, rate policy.Rate) policy.Limit {
	return policy.Limit{Name: "client", Key: []string{"request.headers['x-api-key']"}, Algorithm: algorithm, Sharing: sharing, Rate: rate}
}

func strictWindow(sharing string, requests int64, per string) policy.Limit {
	l := window(policy.SlidingWindow, sharing, policy.Rate{Requests: requests, Per: per})
	l.Strict = true
	return l
}

// spend sends one request with a cost to a node, and waits for the answer and for its effect at the other nodes.
func (p *pool) spend(node int, cost limit.Amount) (v request.Verdict) {
	req := client("a")
	req.Cost = cost
	p.askAndWait(node, req, func(ans *request.Answer, _ limit.Span) { v = ans.Verdict })
	p.Run(3 * lease.Term)
	return v
}

// fullest returns the most of some ordered instants in any period.
func fullest(times []limit.Instant, per limit.Span) (most int) {
	for i, at := range times {
		after, _ := slices.BinarySearch(times, at.Add(per))
		most = max(most, after-i)
	}
	return most
}

// A client sends for eight periods, each request to any node. The test logs how near the pool comes to the limit.
func TestAStrictWindowInAPool(t *testing.T) {
	suite.Only(t, suite.Long)
	const periods = 8
	for _, c := range []struct {
		sharing         string
		nodes, requests int
		per             time.Duration
		demand          float64 // in limits, as are least and most
		least, most     float64 // admitted in all, and in the fullest period
	}{
		{"Local", 1, 5, time.Second, 20, .95, 1},
		{"Gossip", 1, 1000, time.Second, 3, .95, 1},
		{"Exact", 3, 5, time.Second, 20, .9, 1},
		{"Exact", 3, 5, 2 * time.Minute, 20, .95, 1},
		{"Exact", 5, 200, time.Second, 5, .9, 1},
		{"Exact", 5, 200, time.Second, .8, .79, 1},
		{"Exact", 3, 20, 200 * time.Millisecond, 5, .8, 1},
		{"Gossip", 5, 200, time.Second, 5, .9, 1.1},
		{"Gossip", 5, 200, time.Second, .8, .79, 1},
	} {
		t.Run(fmt.Sprintf("%s/%d nodes/%d per %v/%v times", c.sharing, c.nodes, c.requests, c.per, c.demand), func(t *testing.T) {
			p := newCurrentPool(t, c.nodes, strictWindow(c.sharing, int64(c.requests), c.per.String()))
			per := limit.Span(c.per)
			var times []limit.Instant
			for end := p.Now().Add(periods * per); p.Now() < end; p.Run(limit.Span(float64(per) / float64(c.requests) / c.demand)) {
				p.askAndWait(p.Rand().IntN(c.nodes), client("a"), func(ans *request.Answer, _ limit.Span) {
					if ans.Outcome == request.Admitted {
						times = append(times, p.Now())
					}
				})
			}
			all := float64(len(times)) / float64(periods*c.requests)
			most := float64(fullest(times, per)) / float64(c.requests)
			t.Logf("admitted %.3f of the limit, and %.3f in the fullest period", all, most)
			if all < c.least || most > c.most {
				t.Errorf("want at least %v, and at most %v", c.least, c.most)
			}
		})
	}
}

func TestEachNodeKnowsWhenAStrictWindowAdmitsAgain(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		p := newCurrentPool(t, 3, strictWindow(sharing, 5, "48s"))
		returns := p.Now().Add(48 * limit.Second) // and up to one step later
		p.spend(0, 2)
		p.Run(10 * limit.Second)
		p.spend(1, 3)
		for node := range p.nodes {
			asked := p.Now()
			if v := p.spend(node, 1); !v.Denied || asked.Add(v.RetryAfter) < returns.Add(-lan.Max) || asked.Add(v.RetryAfter) > returns.Add(limit.Second+lan.Max) {
				t.Errorf("%s: node %d: denied: %v; retry after %v, want %v", sharing, node, v.Denied, v.RetryAfter.Duration(), returns.Sub(asked).Duration())
			}
		}
		p.Run(returns.Add(limit.Second).Sub(p.Now()))
		if three, two := p.spend(2, 3), p.spend(2, 2); !three.Denied || two.Denied {
			t.Errorf("%s: when two tokens have returned, 3 are denied: %v, and 2: %v", sharing, three.Denied, two.Denied)
		}
	}
}

// A short window gets records when it becomes strict, and loses them afterwards.
func TestUsageSurvivesAChangeOfStrict(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		l := window(policy.SlidingWindow, sharing, policy.Rate{Requests: 10, Per: "1m"})
		p := newCurrentPool(t, 3, l)
		for i, want := range []limit.Amount{7, 4, 1} {
			if v := p.spend(i, 3); v.Denied || v.Remaining != want {
				t.Errorf("%s: with strict: %v, %d tokens are left, want %d", sharing, l.Strict, v.Remaining, want)
			}
			l.Strict = !l.Strict
			for _, e := range p.nodes {
				e.Driver().SetPolicy(p.Now(), compile(t, l))
			}
			p.Run(3 * limit.Second)
		}
	}
}

func TestAPoolCountsEachTokenOfALargeWindow(t *testing.T) {
	const most, third = 1_000_000_000_000_000, 333_333_333_333_333
	for _, sharing := range []string{"Gossip", "Exact"} {
		for _, rate := range []policy.Rate{{Requests: most, Per: "1m"}, {Requests: most, Per: "Month", TimeZone: "Asia/Kathmandu", StartDay: 31}} {
			p := newCurrentPool(t, 3, window(policy.FixedWindow, sharing, rate))
			p.Run(limit.Minute - limit.Span(p.Now())%limit.Minute)
			for i, step := range []struct {
				cost   limit.Amount
				denied bool
			}{{third, false}, {third, false}, {third, false}, {2, true}, {-third, false}, {third + 2, true}, {third + 1, false}, {1, true}} {
				if v := p.spend(i%3, step.cost); v.Denied != step.denied {
					t.Errorf("%s per %s: step %d: a cost of %d is denied: %v", sharing, rate.Per, i, step.cost, v.Denied)
				}
			}
		}
	}
}

// Nodes lease tokens ahead by their demand, and that may be a fraction of a costly request.
func TestLeasesLeaveRoomForTheLastCostlyRequest(t *testing.T) {
	const requests, cost = 100, 1_000_000_000_000
	p := newCurrentPool(t, 3, window(policy.FixedWindow, "Exact", policy.Rate{Requests: requests * cost, Per: "Month"}))
	admitted := 0
	req := client("a")
	req.Cost = cost
	for i := range 2 * requests {
		p.askAndWait(i%3, req, func(ans *request.Answer, _ limit.Span) {
			if ans.Outcome == request.Admitted {
				admitted++
			}
		})
		p.Run(20 * limit.Millisecond)
	}
	if admitted != requests {
		t.Errorf("%d requests were admitted, want %d", admitted, requests)
	}
}
