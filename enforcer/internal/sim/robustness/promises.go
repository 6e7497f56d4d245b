package robustness

import (
	"slices"
	"time"
)

// This file has the first table of docs/guarantees.md for rates and quotas: what an event may add to the bound of a healthy
// pool. A test compares each cell with the manual. Where the page's later tables promise more, the lower bound applies.
// bounds.go and recordbounds.go have the rarer events.

// column is a kind of event in that table.
type column uint8

const (
	rarerEvent column = iota
	rolloutOrScaling
	oneCrash
	split
)

func (e *Event) column() column {
	switch {
	case e.losesBoth():
		return rarerEvent
	case e.Kind == Rollout || e.Kind == Scale:
		return rolloutOrScaling
	case e.Kind == Kill:
		return oneCrash
	case e.Kind == Split:
		return split
	}
	return rarerEvent
}

// excess returns how many tokens a limit may admit too much because of an event, apart from those of onUnreachable.
func (a *account) excess(e *Event) float64 {
	switch {
	case a.Sharing == "Local":
		return a.localExcess(e)
	case e.column() == rarerEvent && a.isLong():
		return a.unrecorded(e) + a.unseen(e)
	case e.column() == rarerEvent:
		return a.rareRateExcess(e)
	case a.isExact():
		return a.exactExcess(e, e.column())
	case a.isLong():
		return a.gossipQuotaExcess(e)
	}
	return a.gossipRateExcess(e, e.column())
}

func (a *account) gossipRateExcess(e *Event, c column) float64 {
	switch c {
	case rolloutOrScaling:
		return a.refill(e, time.Second/2)
	case oneCrash:
		return min(a.sizeIn(e.effect()), a.forgottenByGossip(e)) + a.refill(e, 2*time.Second)
	default:
		return a.forgottenByGossip(e) + a.refill(e, e.effect().length())
	}
}

func (a *account) gossipQuotaExcess(e *Event) float64 {
	switch e.column() {
	case rolloutOrScaling:
		return 0
	case oneCrash:
		return a.sum(e.start().widen(unsent, unsent), nil)
	default:
		known := a.sum(Interval{0, e.From - unsent}, nil) // to both sides
		left := a.sizeIn(e.effect()) - known + a.total(Interval{0, e.From}, a.unrecorded)
		return min(max(0, left), a.sum(e.effect(), nil))
	}
}

// exactExcess is for both rates and quotas.
func (a *account) exactExcess(e *Event, c column) float64 {
	switch c {
	case rolloutOrScaling:
		return 0
	case oneCrash:
		return a.lastMoment(e)
	default:
		return min(a.lastMoment(e)+a.untilFenced(e), a.busiest(fencing, e.effect()))
	}
}

// refill returns the tokens that a rate gets in some time during an event.
func (a *account) refill(e *Event, d time.Duration) float64 {
	return a.sizeIn(e.effect()) * d.Seconds() / a.period().Seconds()
}

// lastMoment returns the tokens that were admitted too shortly before an event to have reached a second node.
func (a *account) lastMoment(e *Event) float64 {
	return a.sum(e.start().widen(unreplicated, onset), nil)
}

// untilFenced returns the tokens that the smaller side of a split admits until it notices the split.
func (a *account) untilFenced(e *Event) float64 {
	apart := func(c *Call) bool { return e.affects(c.Node) }
	first := slices.IndexFunc(a.calls, func(c *Call) bool { return c.To > e.From && apart(c) && a.tokens(c) > 0 })
	if first < 0 {
		return 0
	}
	return a.sum(Interval{a.calls[first].To, a.calls[first].To + fencing}, apart)
}

// busiest returns the most tokens that were admitted in a stretch of some length that ends in an interval.
func (a *account) busiest(length time.Duration, in Interval) (most float64) {
	ended := newTally(a.admissions(nil)).ended
	for _, sum := range ended {
		if in.contains(sum.at) {
			most = max(most, sum.tokens-tokensBefore(ended, sum.at-length))
		}
	}
	return most
}

// uncheckedAdmissions returns the calls that onUnreachable may have admitted, among those that have a reason to lack the owner.
func (a *account) uncheckedAdmissions(lacksOwner func(*Call) bool) []admission {
	if !a.isExact() || a.onUnreachable() == "Deny" {
		return nil
	}
	return a.admissions(lacksOwner)
}

// withoutOwner returns how many tokens of such calls onUnreachable may admit in an interval, on top of the limit.
func (a *account) withoutOwner(tokens float64, in Interval) float64 {
	size := a.sizeIn(in)
	switch {
	case a.onUnreachable() == "Admit":
	case a.isLong(): // 1 % of the quota, or one request at each node
		tokens = min(tokens, size/100+a.nodesIn(in))
	default:
		tokens = min(tokens, size*(1+in.seconds()/a.period().Seconds()))
	}
	return a.tolerates(admittedUnchecked, tokens)
}

// unchecked returns what onUnreachable may admit on top of a quota during a whole event.
func (a *account) unchecked(e *Event) float64 {
	return a.withoutOwner(newTally(a.uncheckedAdmissions(e.mayKeepFromOwner)).touching(always), e.effect())
}

// timeoutExcess returns a function that says what onUnreachable may admit in an interval without any event. Lost frames or a
// stall can make a call with a short deadline give up on the owner.
func (a *account) timeoutExcess() func(Interval) float64 {
	unchecked := newTally(a.uncheckedAdmissions(func(c *Call) bool {
		return a.excuses(framesLost, c.followsLostFrames()) || slices.ContainsFunc(c.timeouts, a.followsStall)
	}))
	return func(in Interval) float64 { return a.withoutOwner(unchecked.touching(in), in) }
}
