package estimate_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// reportWhenDue settles the counter, and reports if that is due.
func reportWhenDue(n *node, now limit.Instant) (due bool) {
	_, due = n.reportIfDue(now)
	return due
}

// A node receives 100 requests per second, which the owner predicts. Then one request with a larger
// cost arrives. The owner has asked for precise reports, and 600 tokens are left.
func TestTheSmallestCostThatCausesAReport(t *testing.T) {
	fast := bucket(1000, limit.Second, 1000)
	for _, c := range []struct {
		name     string
		params   decide.Params
		others   int32 // other nodes that use the counter
		min, max limit.Amount
	}{
		{"7 % of 600 tokens", fast, 0, 41, 43},
		{"a quarter of that, because 16 nodes can be wrong", fast, 15, 10, 12},
		{"2 % of 600 tokens in a fixed window", must(decide.FixedWindow(1000, limit.Second)), 0, 11, 13},
		{"each token of a low-rate limit", bucket(1, limit.Second, 1000), 0, 1, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			update := estimate.Update{Level: 600, Others: c.others, Precise: true}
			n := newNode(c.params, 50)
			now := start
			for range 300 {
				now = now.Add(10 * limit.Millisecond)
				n.receive(now, update)
				n.request(now, 1)
				reportWhenDue(n, now)
			}
			n.counter().Report(now)
			now = now.Add(10 * limit.Millisecond)
			n.receive(now, update)
			cost := limit.Amount(1)
			for ; cost < 1000; cost++ {
				same := *n
				e := *n.estimate
				same.estimate = &e
				same.request(now, cost)
				if same.counter().Due(now) {
					break
				}
			}
			if cost < c.min || cost > c.max {
				t.Errorf("a cost of %d is reported, want %d to %d", cost, c.min, c.max)
			}
		})
	}
}

// Half of the requests arrive here, at random. The node admits them at the predicted rate all the
// same, so it has little to report.
func TestRandomArrivalsCauseFewReports(t *testing.T) {
	const rate = 1000
	for _, c := range []struct {
		load    float64 // demand, as a multiple of the limit
		reports int     // at most in 10 s
	}{{1.25, 40}, {2, 25}, {10, 12}} {
		t.Run(fmt.Sprint(c.load), func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			demand := c.load * rate / 2
			n := newNode(bucket(rate, limit.Second, rate), 2)
			reports := 0
			now := start
			for now < start.Add(12*limit.Second) {
				now = now.Add(limit.Span(random.ExpFloat64() / demand * float64(limit.Second)))
				n.receive(now, estimate.Update{Level: 25, Rate: rate / 2, Demand: demand, Others: 1, KnowsNode: true, Seen: n.estimate.Used(), Generation: 1})
				n.request(now, 1)
				if reportWhenDue(n, now) && now > start.Add(2*limit.Second) {
					reports++
				}
			}
			if reports > c.reports {
				t.Errorf("%d reports in 10 s, want at most %d", reports, c.reports)
			}
		})
	}
}

// The node receives a request every 25 ms and admits every second one. So it is often behind the
// prediction by part of a token, which the next admitted request corrects. It must not report that,
// but it must report that requests have stopped.
func TestANodeWaitsForTheNextRequestBeforeItReportsAShortfall(t *testing.T) {
	const rate, demand, nodes = 1000, 2000, 50
	const gap = limit.Second * nodes / demand
	n := newNode(bucket(rate, limit.Second, rate), nodes)
	now := start
	for now < start.Add(3*limit.Second) {
		now = now.Add(gap)
		n.receive(now, estimate.Update{
			Level: n.rule.TargetLevel(), Rate: rate - rate/nodes, Demand: demand - n.estimate.Demand(now), Others: nodes - 1,
			KnowsNode: true, Seen: n.estimate.Used(), Generation: 1,
		})
		n.request(now, 1)
	}
	n.counter().Report(now)
	last := now
	for !reportWhenDue(n, now) {
		now = now.Add(limit.Millisecond)
	}
	if got := now.Sub(last); got < 2*gap || got > 4*gap {
		t.Errorf("the next report is due after %v, want %v to %v", got.Duration(), (2 * gap).Duration(), (4 * gap).Duration())
	}
}

// NextCheck must not be later than the next report, or the owner's prediction stays wrong until
// then.
func TestNoReportIsDueBeforeTheNextCheck(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name     string
		gap      limit.Span // between requests, for three seconds
		update   estimate.Update
		min, max limit.Span
	}{
		{"usage within the leeway", limit.Second, estimate.Update{Level: 990, Others: 2}, 400 * ms, 3 * limit.Second},
		{"a steady rate far from the limit", 10 * ms, estimate.Update{Level: 990, Others: 2}, 20 * ms, 500 * ms},
		{"a demand near the limit", 4 * ms, estimate.Update{Level: 10, Rate: 900, Demand: 500, Others: 2, Precise: true}, 1, 100 * ms},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(bucket(1000, limit.Second, 1000), 10)
			now := start
			for at := limit.Span(0); at < 3*limit.Second; at += c.gap {
				now = start.Add(at)
				n.receive(now, c.update)
				n.request(now, 1)
				reportWhenDue(n, now)
			}
			counter := n.counter()
			counter.ScheduleCheck(now)
			wait := counter.NextCheck.Sub(now)
			if wait < c.min || wait > c.max {
				t.Fatalf("the next check is after %v, want %v to %v", wait.Duration(), c.min.Duration(), c.max.Duration())
			}
			for at := now.Add(ms); at < counter.NextCheck; at = at.Add(ms) {
				if reportWhenDue(n, at) {
					t.Fatalf("a report is due after %v, but the next check is after %v", at.Sub(now).Duration(), wait.Duration())
				}
			}
		})
	}
}

func TestALostReportIsRepeatedAtOnce(t *testing.T) {
	n := newNode(hourly, 3)
	n.estimate.ReportAgain()
	counter := n.counter()
	counter.ScheduleCheck(start)
	if counter.NextCheck != start {
		t.Errorf("the next check is after %v, want at once", counter.NextCheck.Sub(start).Duration())
	}
	if !counter.Due(start) {
		t.Error("no report is due")
	}
}
