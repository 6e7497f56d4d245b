package estimate_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// A node does not report usage within its leeway. Once it has used more, it reports everything.
func TestANodeReportsUsageAboveItsLeeway(t *testing.T) {
	for _, c := range []struct {
		name   string
		perSec float64 // requests
		d      limit.Span
		want   bool
	}{
		{"a burst below a tenth of the node's part", 1e5, 3 * limit.Millisecond, false}, // 300 of 333
		{"a burst above it", 1e5, 5 * limit.Millisecond, true},
		{"always less than two fifths of the node's part", 1300, 10 * limit.Second, false}, // of 1333
		{"more than that for a second", 1500, limit.Second, false},                         // 167 of 333
		{"more than that for longer", 1500, 4 * limit.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(bucket(10_000, limit.Second, 10_000), 3, false, 1).drive()
			got := p.offer(0, c.perSec, c.d, 1)
			p.Run(c.d + 10*limit.Millisecond)
			if reported := p.reports > 0; reported != c.want {
				t.Errorf("the node used %d tokens: reported is %v, want %v", got.admitted, reported, c.want)
			}
			if got.admitted != got.requests {
				t.Errorf("%d of %d requests were admitted, want all", got.admitted, got.requests)
			}
		})
	}
}

// A node deletes the estimate of an idle counter, and makes a new one later. It reports each token
// once, also those that it had not reported before.
func TestEachTokenIsReportedOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// A window of an hour has no refill and no leeway per second.
		c := newPool(hourly, 3, false, rapid.Uint64().Draw(t, "seed"))
		n := c.nodes[0]
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			if rapid.IntRange(0, 2).Draw(t, "step") == 0 {
				c.Run(limit.Span(rapid.Int64Range(0, int64(5*limit.Second)).Draw(t, "pause")))
			}
			for range rapid.IntRange(0, 20).Draw(t, "tokens") {
				c.request(0, 1)
			}
			c.reportIfDue(0) // this also deletes an idle estimate
		}
		unreported := n.unreported
		if n.estimate != nil {
			c.report(0, n.counter().Report(c.Now()))
		}
		c.Run(0)
		if got, want := c.ledger.TotalUsed(&c.params, &c.rule, c.Now()), float64(n.used-unreported); math.Abs(got-want) > 1e-6 {
			t.Fatalf("the node used %d tokens and has not reported %d, and the ledger has %v", n.used, unreported, got)
		}
		if float64(unreported) > c.rule.Leeway()+1 {
			t.Fatalf("%d tokens are not reported, and the leeway is %v", unreported, c.rule.Leeway())
		}
	})
}

// When a node's usage falls below its leeway, it reports that once. The owner then predicts no
// usage of the node.
func TestTheForecastEndsWhenUsageIsLowAgain(t *testing.T) {
	c := newPool(bucket(1000, limit.Second, 1000), 3, false, 1).drive()
	c.link = lan
	c.offer(0, 500, 5*limit.Second, 1)
	c.Run(4 * limit.Second)
	if got := c.ledger.Sums(); got.UnthrottledRate() < 450 || got.UnthrottledRate() > 550 {
		t.Errorf("the owner predicts %+v, want a rate of about 500", got)
	}
	c.Run(limit.Second)
	c.offer(0, 50, 60*limit.Second, 1)
	c.Run(10 * limit.Second)
	if got := c.ledger.Sums(); got != (estimate.Sums{}) {
		t.Errorf("the owner predicts %+v, want no usage", got)
	}
	before := c.reports
	c.Run(50 * limit.Second)
	if got := c.reports - before; got > 0 {
		t.Errorf("%d reports in 50 s, want none", got)
	}
}

// The age of a report is the time since the first token that is new in it.
func TestTheAgeOfAReport(t *testing.T) {
	e := newNode(hourly, 3)
	ms := limit.Millisecond
	for _, c := range []struct {
		at      limit.Span
		request bool
		report  bool
		want    limit.Span
	}{
		{at: 0, request: true},
		{at: 5 * ms, request: true},
		{at: 7 * ms, report: true, want: 7 * ms},
		{at: 9 * ms, report: true, want: 0},
		{at: 20 * ms, request: true},
		{at: 21 * ms, report: true, want: ms},
	} {
		now := start.Add(c.at)
		if c.request {
			e.request(now, 1)
		}
		if !c.report {
			continue
		}
		if got := e.counter().Report(now).Age; got != c.want {
			t.Errorf("after %v: the age is %v, want %v", c.at.Duration(), got.Duration(), c.want.Duration())
		}
	}
}

func TestAReportIsFreshForASecond(t *testing.T) {
	e := newNode(hourly, 3)
	for _, c := range []struct {
		after limit.Span
		want  bool
	}{{0, true}, {limit.Second - 1, true}, {limit.Second, false}} {
		e.request(start.Add(c.after), 1)
		if got := e.counter().Report(start.Add(c.after)).Fresh; got != c.want {
			t.Errorf("after %v: Fresh is %v, want %v", c.after.Duration(), got, c.want)
		}
	}
	e.receive(start.Add(limit.Second), estimate.Update{Level: 500, Rate: 3, Demand: 4})
	rep := e.counter().Register(start.Add(limit.Second))
	if !rep.Register || rep.OthersRate != 3 || rep.OthersDemand != 4 {
		t.Errorf("Register() = %+v, want its estimate of the other nodes", rep)
	}
}
