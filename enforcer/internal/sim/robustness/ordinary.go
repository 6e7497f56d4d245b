package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has what most users run: limits per second or minute, and clients near their rate. Its laws compare the
// pool with a single counter that has seen the same calls.

const (
	// calmTime is how long the load goes on after the last event is over.
	calmTime = 10 * time.Second

	// maxPace is the part of its limit that a client may use without ever being denied, with its next call.
	maxPace = .95

	// clockError is how far the time at which a node counts a call may be from the time of its answer.
	clockError = 5 * time.Millisecond

	// contendedTime is how long Gossip treats a client as greedy after it has exceeded its rate.
	contendedTime = 3 * time.Second

	// minYield is the part of a single counter's tokens that a greedy client gets from a calm pool.
	minYield = .9
)

// makeOrdinary varies the rates of a script. It has its own random numbers, so the seed keeps its other limits and faults.
func makeOrdinary(s *Script) {
	const stream = 0x6f7264696e617279
	r := rand.New(rand.NewPCG(s.Seed, stream))
	shared := false
	for i := range s.Limits {
		l := &s.Limits[i]
		if l.Kind != Rate {
			continue
		}
		l.Pace = pick(r, 70, 80, 90)
		l.Override = r.IntN(5) == 0
		if !l.Large {
			l.PerMinute = pick(r, 0, 0, 0, lowPerMinute, highPerMinute, highPerMinute)
		}
		shared = shared || l.Sharing != "Local"
	}
	if shared && r.IntN(3) == 0 {
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), Fault{Kind: Overrides})
	}
}

// period returns the time in which a rate refills.
func (l Limit) period() time.Duration {
	switch {
	case l.Seconds > 0:
		return time.Duration(l.Seconds) * time.Second
	case l.PerMinute > 0:
		return time.Minute
	}
	return time.Second
}

// leadIn returns how long clients at a Pace run before the others, so that they have filled a whole period at the first fault.
func (s Script) leadIn() (d time.Duration) {
	for _, l := range s.Limits {
		if l.Pace > 0 {
			d = max(d, l.period()-warmUp)
		}
	}
	return d
}

// ordinaryClients returns the further clients of a limit with a Pace.
func ordinaryClients(l Limit) map[string]behaviour {
	if l.Pace == 0 {
		return nil
	}
	perToken := l.period() / time.Duration(l.size())
	paced := behaviour{honest: true, paced: true, begins: min(0, warmUp-l.period()), every: perToken * 100 / time.Duration(l.Pace)}
	if l.Kind == FairRate {
		return map[string]behaviour{"paced": paced}
	}
	mixed := paced
	mixed.mixesCosts = true
	all := map[string]behaviour{"paced": paced, "mixed": mixed, "greedy-mixed": {every: 40 * time.Millisecond, mixesCosts: true}}
	if l.PerMinute > 0 && l.Sharing != "Local" { // it would exceed the limit if its estimates stayed charged
		all["reserving"] = behaviour{honest: true, begins: paced.begins, every: 3 * perToken, parallel: 1, keeps: 100 * time.Millisecond, estimate: 4}
	}
	return all
}

// counter is a single counter of a Rate.
type counter struct {
	decide.Params
	state decide.State
	epoch time.Time
}

func (a *account) newCounter(size float64) *counter {
	c := &counter{epoch: a.Epoch}
	requests := limit.Amount(size)
	per := limit.Span(a.period())
	var err error
	switch {
	case a.Strict:
		c.Params, err = decide.StrictWindow(requests, per)
	case a.Algorithm == policy.SlidingWindow:
		c.Params, err = decide.SlidingWindow(requests, per)
	case a.Algorithm == policy.FixedWindow:
		c.Params, err = decide.FixedWindow(requests, per)
	default:
		c.Params, err = decide.TokenBucket(requests, per, requests)
	}
	if err != nil {
		panic(err) // the pool has accepted the same numbers
	}
	return c
}

func (c *counter) instant(t time.Duration) limit.Instant {
	return limit.Instant(c.epoch.Add(t).UnixNano())
}

func (c *counter) charge(t time.Duration, tokens int) {
	c.state = c.Debit(c.state, c.instant(t), limit.Amount(tokens))
}

// byEnd returns the calls in the order of their answers.
func (a *account) byEnd() []*Call {
	return slices.SortedStableFunc(slices.Values(a.calls), func(x, y *Call) int { return cmp.Compare(x.To, y.To) })
}

// margin returns the last tokens of the limit, in which a client may be denied.
func (a *account) margin() float64 {
	tokens := (1 - maxPace) * float64(a.size())
	if slices.ContainsFunc(a.clients, func(c *client) bool { return c.mixesCosts }) {
		return max(tokens, maxMixedCost)
	}
	return tokens
}

// isNearLimit reports whether a call takes its client into the margin. That happens to a client at a Pace if its costs vary,
// or if its calls have queued somewhere, and then arrive together.
func (a *account) isNearLimit(call *Call) bool { return a.leavesFewerThan(a.margin(), call) }

// leavesFewerThan reports whether a single counter would have fewer than some tokens left after a call.
func (a *account) leavesFewerThan(tokens float64, call *Call) bool {
	return slices.ContainsFunc([]time.Duration{0, -clockError, clockError}, func(offset time.Duration) bool {
		c := a.newCounter(float64(a.size()))
		c.epoch = c.epoch.Add(offset)
		for _, other := range a.byEnd() {
			if other == call || other.From <= call.To && (other.Outcome == Admitted || other.Outcome == NoAnswer) {
				c.charge(min(other.To, call.To), other.Cost)
			}
		}
		return c.Level(c.state, c.instant(call.To)) < tokens
	})
}

// followsBurst reports whether several calls of a client have just arrived together, after they queued at a node that did not
// run. For a limit, that client is not evenly paced, but exceeds its rate.
func (a *account) followsBurst(call *Call) bool {
	queued := time.Duration(4) // as in package estimate
	switch {
	case a.isFair(): // the backlog of all clients has used up the capacity
		queued = 1
	case !call.client.paced:
		return false
	}
	return slices.ContainsFunc(call.client.calls, func(c *Call) bool {
		isRecent := Interval{c.To - answerTime, c.To + contendedTime}.contains(call.To) // the burst arrives before it is answered
		return isRecent && c.length() > queued*c.client.every && (a.wasPaused(c) || a.followsStall(c))
	})
}

// checkYield checks that a client, or all clients of a capacity, get their rate in the calm period at the end.
func (a *account) checkYield() string {
	if len(a.clients[0].limits) > 1 { // another limit may deny it
		return ""
	}
	c := a.newCounter(a.sizeAt(0))
	calm := Interval{a.Load.To - calmTime, a.Load.To}
	got := 0
	want := 0
	for _, call := range a.byEnd() {
		if size := a.sizeAt(call.To); size != float64(c.Burst()) {
			next := a.newCounter(size)
			next.state = decide.Rescale(c.state, c.instant(call.To), &c.Params, &next.Params)
			c = next
		}
		switch {
		case call.Op == Reserve && a.isSharedQueue() && call.To <= calm.To:
			c.charge(call.To, a.tokens(call))
			if call.To >= calm.From {
				got += a.tokens(call)
				want += a.tokens(call)
			}
		case call.Op != Check || call.To > calm.To:
		case call.Outcome == NoAnswer:
			c.charge(call.To, call.Cost)
		case a.optional[call] > 0:
			c.state, _ = c.Take(c.state, c.instant(call.To), limit.Amount(call.Cost))
		case call.To < calm.From:
			c.charge(call.To, a.tokens(call))
		case call.Outcome != Unavailable:
			var admits bool
			c.state, admits = c.Take(c.state, c.instant(call.To), limit.Amount(call.Cost))
			if admits {
				want += call.Cost
			}
			got += a.tokens(call)
		}
	}
	if a.isFair() && !a.Wait { // the promise is about its rate; greedy clients have no claim to a burst that an outage has saved
		want = min(want, int(a.sizeAt(calm.To)*calmTime.Seconds()/a.period().Seconds()))
	}
	if bound := minYield*float64(want) - a.margin(); float64(got) < bound {
		miss := fmt.Sprintf("got only %d tokens from %v to %v; a single counter admits %d", got, calm.From, calm.To, want)
		if !a.voids(Yield, calm, miss) {
			return miss
		}
	}
	return ""
}
