package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// scenario is a load on a pool. Its goals depend on the kind and the quota.
type scenario struct {
	name    string
	quota   quota
	clients int
	factor  float64 // demand of a client, as a multiple of its limit
	spread  spread
	kind    kind
	crash   time.Duration // time from the warm-up to the crash of an enforcer; 0 for no crash
	only    int           // size of the pool; 0 for every size

	warmUp, measure time.Duration // minimum times
}

// kind selects how the steady figure is computed.
type kind int

const (
	// perClient compares each client with its limit. The worst client counts.
	perClient kind = iota
	// together compares the sum of all clients, because each has too few tokens for a figure.
	together
	// under is for demand below the limit: no request may be denied.
	under
	// recovery is perClient, from a few seconds after a crash.
	recovery
)

// window is the period for which rate and burst limit the number of admitted calls.
const window = 10 * time.Second

// copyLag is the highest age of the ledger copy on the backup when an enforcer is killed.
// Tokens granted after the copy may be granted again. An owner sends a copy every
// lease.Interval; on a busy machine it takes a few intervals.
const copyLag = 50 * time.Millisecond

// quotas returns the limits of the scenarios.
func (o *options) quotas() (main, share, low, lowest quota) {
	main = quota{domain: "main", requests: o.rate, per: "1s", seconds: 1, burst: o.rate}
	share = quota{domain: "share", requests: o.rate / 5, per: "1s", seconds: 1, burst: o.rate / 5}
	low = quota{domain: "low", requests: 20, per: "1s", seconds: 1, burst: 20}
	lowest = quota{domain: "lowest", requests: 5, per: "1m", seconds: 60, burst: 5}
	for _, q := range []*quota{&main, &share, &low, &lowest} {
		q.sharing = o.sharing
	}
	return main, share, low, lowest
}

// scenarios returns the scenarios of accuracy. The crash is last, because it needs a new pool.
func (o *options) scenarios() []scenario {
	main, share, low, lowest := o.quotas()
	spreads := []struct {
		name string
		spread
	}{{"uniform", uniform}, {"skewed", skewed}, {"one pod", onePod}, {"hopping", hopping}}
	var all []scenario
	for _, factor := range []float64{3, 5, 10} {
		for _, s := range spreads {
			all = append(all, scenario{name: fmt.Sprintf("%d/s %gx %s", o.rate, factor, s.name), quota: main, clients: 1, factor: factor, spread: s.spread, kind: perClient})
		}
	}
	for _, factor := range []float64{3, 10} {
		for _, s := range spreads[:2] {
			all = append(all, scenario{name: fmt.Sprintf("20/s %gx %s", factor, s.name), quota: low, clients: 10, factor: factor, spread: s.spread, kind: perClient})
		}
	}
	for _, factor := range []float64{3, 10} {
		all = append(all, scenario{name: fmt.Sprintf("5/min %gx uniform", factor), quota: lowest, clients: 500, factor: factor, spread: uniform, kind: together, warmUp: 30 * time.Second, measure: 48 * time.Second})
	}
	for _, s := range spreads {
		all = append(all, scenario{name: fmt.Sprintf("%d/s 0.9x %s", o.rate, s.name), quota: main, clients: 1, factor: .9, spread: s.spread, kind: under})
	}
	return append(
		all,
		scenario{name: "20/s 0.9x uniform", quota: low, clients: 10, factor: .9, spread: uniform, kind: under},
		scenario{name: "5/min 0.9x uniform", quota: lowest, clients: 500, factor: .9, spread: uniform, kind: under},
		scenario{name: fmt.Sprintf("%d/s 5x, one of 3 killed", share.requests), quota: share, clients: 6, factor: 5, spread: uniform, kind: recovery, crash: 3 * time.Second, only: 3},
	)
}

// goals has the bounds of a scenario. The first three are relative to the limit.
type goals struct {
	least, most float64
	window      float64
	beyond      int           // calls that no exact limiter can have admitted
	back        time.Duration // time after a crash until the other bounds apply again
}

func (c *scenario) goals() goals {
	switch {
	case c.quota.sharing == exactSharing:
		g := goals{.98, math.Inf(1), 1.01, 0, 2 * time.Second}
		if c.kind == recovery {
			g.beyond = int(math.Ceil(c.quota.perSecond() * copyLag.Seconds()))
		}
		return g
	case c.kind == recovery:
		return goals{.98, 1.02, 1.01, math.MaxInt, 3 * time.Second}
	case c.quota.perSecond() < 50:
		return goals{.97, 1.03, 1.03, math.MaxInt, 0}
	default:
		return goals{.99, 1.01, 1.01, math.MaxInt, 0}
	}
}

// steady returns the bounds of the steady figure as text.
func (g *goals) steady() string {
	if math.IsInf(g.most, 1) {
		return fmt.Sprintf("≥ %.0f %%", 100*g.least)
	}
	return fmt.Sprintf("±%.0f %%", 100*(g.most-1))
}

// mostCalls returns an upper bound for calls as text, or "".
func mostCalls(n int) string {
	if n == math.MaxInt {
		return ""
	}
	return fmt.Sprintf("≤ %d", n)
}

// figures has the measured figures of a scenario. For several clients, it has the figure of the
// worst one.
type figures struct {
	offered        float64 // answered calls, relative to the planned ones
	steady         float64 // admitted calls, relative to the limit
	exact          float64 // admitted calls, relative to those that an exact limiter admits
	window         float64 // admitted calls in the worst window, relative to rate × window + burst
	beyond         int     // calls that no exact limiter can have admitted
	debt           float64 // tokens beyond rate and burst, if calls were decided when their answers came
	refused        int
	failed         int
	median, slow   time.Duration // latency
	worstAfterKill float64       // the same as steady, in the worst two seconds after goals.back
}

// minOffered is the part of the planned load below which a run meets no goal.
const minOffered = .9

// met reports whether the goals were met.
func (f *figures) met(c *scenario) bool {
	switch {
	case f.offered < minOffered || f.exceeded(c):
		return false
	case c.kind == under:
		return f.refused == 0
	default:
		return f.exact >= c.goals().least
	}
}

// exceeded reports whether the pool admitted more than the goals allow.
func (f *figures) exceeded(c *scenario) bool {
	g := c.goals()
	return f.window > g.window || f.beyond > g.beyond || c.kind != under && f.exact > g.most
}

// The verdicts on a scenario.
const (
	passed = "ok"
	void   = "void"
	missed = "MISSED"
)

// verdict judges the figures. An exceeded limit is never void.
func (f *figures) verdict(out io.Writer, c *scenario, stalls stall.Stalls) string {
	switch {
	case f.met(c):
		return passed
	case f.exceeded(c) || stalls.Judge(out, fmt.Errorf("%s misses a goal", c.name)) != nil:
		return missed
	}
	return void
}

// figure computes the figures of a load, with the steady ones from [from, to).
func (c *scenario) figure(o *load.Offered, from, to time.Duration) figures {
	f := figures{failed: o.Failed, refused: o.Refused(), median: o.Latency(.5), slow: o.Latency(.99)}
	f.beyond, f.debt = slices.Max(o.Beyond(c.quota.limit(), c.clients)), slices.Max(o.Debt(c.quota.limit(), c.clients))
	rate := c.quota.perSecond()
	f.offered = float64(len(o.Answers)) / (c.factor * rate * float64(c.clients) * to.Seconds())
	exact := o.Exact(c.quota.limit(), c.clients)
	total := 0
	totalExact := 0
	limit := rate * (to - from).Seconds()
	for i, times := range o.Admissions(c.clients) {
		n, best := load.Within(times, from, to), load.Within(exact[i], from, to)
		total += n
		totalExact += best
		f.steady, f.exact = load.Farther(f.steady, float64(n)/limit), load.Farther(f.exact, float64(n)/float64(max(1, best)))
		f.window = max(f.window, float64(load.WorstWindow(times, window))/(rate*window.Seconds()+float64(c.quota.burst)))
		for at := from; c.kind == recovery && at+2*time.Second <= to; at += 100 * time.Millisecond {
			f.worstAfterKill = load.Farther(f.worstAfterKill, float64(load.Within(times, at, at+2*time.Second))/(2*rate))
		}
	}
	if c.kind == together {
		f.steady = float64(total) / (limit * float64(c.clients))
		f.exact = float64(total) / float64(max(1, totalExact))
	}
	return f
}
