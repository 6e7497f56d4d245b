package estimate

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// ID identifies one counter. It is the same on every node of a pool.
type ID struct {
	Key     limit.Key
	Limit   uint64 // the limit's stable id
	Variant uint16 // which of the limit's rates applies to the key
}

// Counter is one counter as the store passes it to a callback. It is valid only during that call.
type Counter struct {
	ID
	Params   *decide.Params
	Rule     *Rule
	State    *decide.State
	Estimate *Estimate // nil while the counter is not shared

	// NextCheck is when the store passes the counter again, if no request changes it until then.
	// The callback sets it; zero means soon.
	NextCheck limit.Instant

	// Look is NextCheck for users of package share. The later of the two counts.
	Look limit.Instant
}

// Settle charges the predicted usage of the other nodes until now. The other methods need a
// settled counter.
func (c *Counter) Settle(now limit.Instant) {
	if c.Estimate != nil {
		*c.State = c.Estimate.Settle(c.Params, c.Rule, *c.State, now)
	}
}

// Receive applies an update from the owner.
func (c *Counter) Receive(now limit.Instant, u *Update) {
	*c.State = c.Estimate.Receive(c.Params, c.Rule, *c.State, now, u)
}

// Fill refills a settled counter. The owner gets the refund in the next report. It may have seen more
// usage than this node, so that is at least a burst.
func (c *Counter) Fill(now limit.Instant) {
	back := max(c.Params.Used(*c.State, now), c.Params.Burst()) + c.Params.Aside(*c.State, now)
	*c.State = c.Params.Move(*c.State, now, -back)
	c.Estimate.uncharged = 0
	c.Estimate.Count(c.Params, c.Rule, now, -back, true)
	c.Estimate.ReportAgain()
}

// view is what a node sees of a settled counter at one moment. It decides by it what to report,
// and when.
type view struct {
	*Estimate
	rule     *Rule
	now      limit.Instant
	level    float64 // tokens left
	admitted float64 // admission probability at that level

	// near means that the counter is near its limit, so the demand at each node matters. Soon
	// means that it is near, or may be within a second.
	near, soon bool
}

func (c *Counter) view(now limit.Instant) view {
	v := view{Estimate: c.Estimate, rule: c.Rule, now: now}
	v.level = v.Estimate.level(c.Params, c.Rule, *c.State, now)
	v.admitted = v.probabilityAt(c.Rule, v.level, now)
	v.near = v.level < c.Rule.full*nearPart || v.admitted < 1
	v.soon = v.near || v.mayComeNear()
	return v
}

// mayComeNear reports whether the demand of one second exceeds the level. It assumes that all
// active nodes may get the same demand as this one. The owner's wish for precise reports counts
// too.
func (v *view) mayComeNear() bool {
	demand := 0.0
	if !v.requested.isUncertain() {
		demand = v.requested.rate(v.now)
	}
	return v.now < v.preciseUntil || max(demand+v.othersDemand, demand*v.activeNodes()) > v.level
}

// predicts reports whether this node reports a rate and a demand, and not only its usage.
//
// Forecasts deny the end of a burst that fits: nodes throttle before the counter is empty, and go on predicting after the burst.
// Reporting the real usage of a slow limit takes few messages, so nodes predict its clients only after they were denied.
// A fast limit with ByKnownUsage does the same. But far from its limit, a bucket predicts a lasting demand: that saves messages,
// and refill corrects the errors.
// A limit with a cold-start quota is meant to stop bursts, so its nodes also predict a client far above the rate.
func (v *view) predicts() bool {
	switch {
	case v.now < v.contendedUntil:
		return true
	case !v.isSlow():
		return !v.rule.known || v.rule.refill && !v.near && v.requested.outlastsBurst(v.now)
	}
	return v.rule.withheld > 0 && !v.requested.isUncertain() && v.isOverloaded(v.rule, v.now)
}

func (v *view) isSlow() bool { return v.rule.rate <= v.requested.tokensOfRequests(slowLimitRequests) }

// activeNodes returns how many nodes use the counter: all nodes, until the owner has answered.
func (v *view) activeNodes() float64 {
	if !v.ownerAnswered {
		return v.rule.nodes
	}
	return 1 + float64(v.others)
}
