package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestTheWindowOfAnUpdate(t *testing.T) {
	const ms = limit.Millisecond
	fixed, sliding := must(decide.FixedWindow(20, limit.Second)), must(decide.SlidingWindow(20, limit.Second))
	for _, c := range []struct {
		name               string
		sender, receiver   decide.Params
		usedAt, sentAt     limit.Span // of 18 tokens, since the start of a window
		receivedAt, readAt limit.Span
		want               float64
	}{
		{"tokens leave a sliding window when they leave the owner's", sliding, sliding, 0, 900 * ms, 902 * ms, 1400 * ms, 20},
		{"a level does not cross into the next fixed window", fixed, fixed, 0, 999 * ms, 1001 * ms, 1001 * ms, 20},
		{"the sender has a lower limit", sliding, must(decide.SlidingWindow(40, limit.Second)), 0, 0, ms, ms, 22},
		{"the sender's clock is far behind", fixed, fixed, 0, 500 * ms, 1100 * ms, 1100 * ms, 2},
		{"the sender's clock is far ahead", sliding, sliding, 5000 * ms, 5000 * ms, 0, 1400 * ms, 20},
		{"the sender has a longer period", must(decide.SlidingWindow(20, limit.Minute)), sliding, 0, 0, ms, ms, 2},
		{"the sender has a shorter period", sliding, must(decide.SlidingWindow(20, limit.Minute)), 0, 0, ms, 90_000 * ms, 20},
		{"the receiver has a token bucket", fixed, bucket(20, limit.Second, 20), 0, 0, ms, ms, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(c.receiver, 3)
			state := c.sender.Debit(decide.State{}, start.Add(c.usedAt), 18)
			n.receive(start.Add(c.receivedAt), estimate.Update{Level: 2, Window: estimate.Window{At: start.Add(c.sentAt), State: state.Words()}})
			near(t, "level", n.level(start.Add(c.readAt)), c.want, .01)
		})
	}
}

func TestALateReportIsChargedToItsWindow(t *testing.T) {
	o := newOwner(must(decide.FixedWindow(20, limit.Second)), 3, start)
	usedAt, now := start.Add(999*limit.Millisecond), start.Add(1005*limit.Millisecond)
	o.apply(now, 1, 1, estimate.Report{Used: 3, Fresh: true, Window: estimate.Window{At: usedAt}})
	near(t, "level in the next window", o.Level(&o.params, &o.rule, now), 20, .01)
}

// A node has used 60 tokens in 10 s on the other side of a split.
func TestTheUsageOfAnAbsentNode(t *testing.T) {
	p := must(decide.SlidingWindow(20, limit.Second))
	now := start.Add(10 * limit.Second)
	for name, c := range map[string]struct {
		recent limit.Amount // by the node's own state
		want   float64
	}{"evenly": {6, 14}, "much of it just now": {19, 1}} {
		o := newOwner(p, 3, start)
		o.apply(start, 1, 1, estimate.Report{Used: 1, Fresh: true})
		state := p.Debit(decide.State{}, now, c.recent)
		o.apply(now, 1, 2, estimate.Report{Used: 61, Register: true, Level: p.Level(state, now), Window: estimate.Window{At: now, State: state.Words()}})
		near(t, "level after it used them "+name, o.Level(&o.params, &o.rule, now), c.want, 1)
	}
}

func TestWhichClientsOfASlowLimitArePredicted(t *testing.T) {
	for _, c := range []struct {
		name      string
		perSecond limit.Span
		denials   int // of the last requests
		want      bool
	}{
		{"below the limit", 18, 0, false},
		{"denied once", 18, 1, false},
		{"denied twice", 18, 2, true},
		{"far above the limit, before the first denial", 100, 0, false},
		{"far above the limit, and denied", 100, 2, true},
	} {
		n := newNode(must(decide.SlidingWindow(20, limit.Second)), 3)
		now := start
		for left := 15; left > 0; left-- {
			now = now.Add(limit.Second / c.perSecond)
			if left <= c.denials {
				n.receive(now, estimate.Update{Level: 0})
			}
			n.request(now, 1)
		}
		if rep := n.counter().Report(now); rep.Demand > 0 != c.want || !c.want && rep.Rate > 0 {
			t.Errorf("%s: the node reports a rate of %v and a demand of %v, want a forecast: %t", c.name, rep.Rate, rep.Demand, c.want)
		}
	}
}

// Node 1 has reserved tokens, and node 2 settles for less.
func TestARefundReachesANodeWithoutAForecast(t *testing.T) {
	o := newOwner(must(decide.SlidingWindow(100, limit.Minute)), 3, start)
	o.apply(start, 1, 1, estimate.Report{Used: 40, Level: 60, Fresh: true})
	o.check(start, 0, -1)
	now := start.Add(100 * limit.Millisecond)
	o.apply(now, 2, 1, estimate.Report{Used: -30, Level: 100, Fresh: true})
	o.check(now, 0, -1)
	near(t, "level in the update for node 1", o.sent[1].Level, 90, .01)
}

// The owner has lowered the limit from 40 to 20, and set the excess aside.
func TestANodeWithTheHigherLimitCountsWhatTheOwnerHasSetAside(t *testing.T) {
	high := must(decide.FixedWindow(40, limit.Second))
	low := must(decide.FixedWindow(20, limit.Second))
	state := decide.Rescale(high.Debit(decide.State{}, start, 35), start, &high, &low)
	for receiver, want := range map[decide.Params]float64{high: 5, low: 0} {
		n := newNode(receiver, 3)
		n.receive(start, estimate.Update{Window: estimate.Window{At: start, State: state.Words()}})
		near(t, "level", n.level(start), want, .01)
	}
}

// The node has taken the owner's level for one of the higher limit, so it has set too much aside when its own limit fell.
func TestANodeLearnsWhatABucketHasSetAside(t *testing.T) {
	high := bucket(600, limit.Minute, 600)
	low := bucket(300, limit.Minute, 300)
	for used, want := range map[int64]limit.Amount{200: 0, 400: 100} {
		o := newOwner(high, 3, start)
		o.apply(start, 1, 1, estimate.Report{Used: used, Fresh: true})
		n := newNode(low, 3)
		n.state = decide.Rescale(high.Debit(decide.State{}, start, 550), start, &high, &low)
		n.receive(start, o.NewUpdate(&low, &n.rule, start))
		if got := low.Aside(n.state, start); got != want {
			t.Errorf("of %d tokens, %d are set aside, want %d", used, got, want)
		}
	}
}

// The others are denied. Under the lower limit forecasts are constant, and their demand must not become their usage.
func TestALimitThatFallsToALowRatePredictsNoDeniedRequests(t *testing.T) {
	n := newNode(must(decide.SlidingWindow(600, limit.Minute)), 3)
	n.receive(start, estimate.Update{Level: -100, Demand: 100})
	low := newNode(must(decide.SlidingWindow(300, limit.Minute)), 3)
	n.params = low.params
	n.rule = low.rule
	before := n.level(start)
	near(t, "level after five seconds", n.level(start.Add(5*limit.Second)), before, .01)
}

// The owner has the lower limit first. A client that is far from it must not look as if it had used the difference.
func TestANodeWithTheLargerBucketKeepsTheUsage(t *testing.T) {
	high := bucket(600, limit.Minute, 600)
	low := bucket(300, limit.Minute, 300)
	for used, want := range map[int64]float64{20: 580, 290: 10} {
		o := newOwner(high, 3, start)
		o.apply(start, 1, 1, estimate.Report{Used: used, Fresh: true})
		n := newNode(high, 3)
		n.receive(start, o.NewUpdate(&low, &newNode(low, 3).rule, start))
		near(t, "level", n.level(start), want, .01)
	}
}

func TestALimitWithAColdStartQuotaPredictsABurst(t *testing.T) {
	for perSecond, want := range map[limit.Span]bool{3: false, 100: true} {
		n := newNode(bucket(200, limit.Minute, 200), 3)
		n.rule = estimate.NewRule(&n.params, 3, delay, true)
		now := start
		n.receive(now, estimate.Update{Level: 50})
		for range 15 {
			now = now.Add(limit.Second / perSecond)
			n.request(now, 1)
		}
		if rep := n.counter().Report(now); rep.Demand > 0 != want {
			t.Errorf("at %d a second, the node reports a demand of %v, want a forecast: %t", perSecond, rep.Demand, want)
		}
	}
}
