package estimate_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// A client uses slightly more than the leeway, so the node starts to report now and then. It
// must not report all usage since the last report as new: refill has replaced most of it.
func TestOldUsageWithinTheLeewayIsNotCharged(t *testing.T) {
	for _, c := range []struct {
		name   string
		params decide.Params
		gap    limit.Span // between requests
	}{
		{"1.26 of 10 per second in a bucket", bucket(10, limit.Second, 100), 793 * limit.Millisecond},
		{"12.6 of 100 per second in fixed windows", must(decide.FixedWindow(100, limit.Second)), limit.Second * 10 / 126},
		{"12.6 of 100 per second in a sliding window", must(decide.SlidingWindow(100, limit.Second)), limit.Second * 10 / 126},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPool(c.params, 2, false, 1)
			denied := 0
			lowest := 100.
			for range 2000 {
				if !p.request(0, 1) {
					denied++
				}
				for range 3 {
					p.reportIfDue(0)
					p.sendUpdates()
					lowest = min(lowest, p.ledgerLevel())
					p.Run(c.gap / 3)
				}
			}
			if denied > 0 {
				t.Errorf("%d of 2000 requests were denied", denied)
			}
			if lowest < 70 {
				t.Errorf("the owner's level fell to %v of 100, want at least 70", lowest)
			}
		})
	}
}

// The same for a node that keeps its estimate, because other nodes use the counter too. The client
// uses 1 of 10 tokens per second, and the leeway is 2.
func TestUpdatesDoNotChargeUsageWithinTheLeeway(t *testing.T) {
	n := newNode(bucket(10, limit.Second, 100), 2)
	denied := 0
	for i := range 1000 {
		now := start.Add(limit.Span(i) * limit.Second)
		if !n.request(now, 1) {
			denied++
		}
		n.reportIfDue(now)
		if i%5 == 4 {
			n.receive(now, estimate.Update{Level: 80, Rate: 1, Others: 1})
		}
	}
	if denied > 0 {
		t.Errorf("%d of 1000 requests were denied, with 80 of 100 tokens left", denied)
	}
}

// One node uses 90 % of the limit, and nine others 24 per second each. That is within their
// leeway of 40, but together they exceed the limit. The owner must ask them for reports in time.
func TestLeewaysOfManyNodesDoNotExceedTheLimit(t *testing.T) {
	const seconds = 30
	c := newPool(bucket(1000, limit.Second, 1000), 10, false, 1).drive()
	c.link = lan
	all := []*tally{c.offer(0, 900, seconds*limit.Second, 1)}
	for i := 1; i < 10; i++ {
		all = append(all, c.offer(i, 24, seconds*limit.Second, 1))
	}
	c.Run(seconds * limit.Second)
	got := admitted(all)
	most := seconds*1000 + 1000
	if float64(got) > 1.01*float64(most) {
		t.Errorf("%d requests were admitted in %d s, want at most %d", got, seconds, most)
	}
}

// A window has no refill before it ends. So a node must report usage in the end, however slow it
// is.
func TestAWindowKeepsSlowUsage(t *testing.T) {
	c := newPool(must(decide.FixedWindow(1000, limit.Day)), 3, false, 1)
	for range 40 { // 13 hours
		c.request(0, 1)
		c.reportIfDue(0)
		c.Run(20 * limit.Minute)
	}
	for range 40 {
		c.request(0, 1)
	}
	c.reportIfDue(0)
	c.Run(0)
	near(t, "the owner's level", c.ledgerLevel(), 1000-80, 1)
}

// Nodes charge whole tokens and keep the rest in the estimate. Refill must repay that rest too, or
// the node denies requests of a client that stays below its limit.
func TestRefillRepaysFractionsOfATokenToo(t *testing.T) {
	for _, c := range []struct {
		params decide.Params
		gap    limit.Span // between requests
	}{
		{bucket(1, limit.Second, 1), 1200 * limit.Millisecond},
		{bucket(1, limit.Minute, 1), 70 * limit.Second},
		{bucket(10, limit.Second, 1), 120 * limit.Millisecond},
		{bucket(1, limit.Second, 2), 1200 * limit.Millisecond},
	} {
		t.Run(fmt.Sprintf("%d per %v, burst %d", c.params.Requests(), c.params.Per().Duration(), c.params.Burst()), func(t *testing.T) {
			p := newPool(c.params, 3, false, 1)
			denied := 0
			for range 50 {
				if !p.request(0, 1) {
					denied++
				}
				for range 10 {
					p.reportIfDue(0)
					p.sendUpdates()
					p.Run(c.gap / 10)
				}
			}
			if denied > 0 {
				t.Errorf("%d of 50 requests were denied", denied)
			}
		})
	}
}

// Requests with a cost above the burst are never admitted. They must not count as demand, or the
// other node would leave tokens for them.
func TestACostAboveTheBurstDoesNotCountAsDemand(t *testing.T) {
	c := newPool(bucket(100, limit.Second, 100), 2, false, 1).drive()
	all := c.spread(90, 20*limit.Second, 1, 1)
	c.offer(1, 10, 20*limit.Second, 5000)
	c.Run(20 * limit.Second)
	if got := admitted(all); got < 1795 {
		t.Errorf("%d of 1800 requests below the limit were admitted, with %v of 100 tokens left", got, c.ledgerLevel())
	}
}
