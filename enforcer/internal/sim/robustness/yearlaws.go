package robustness

import (
	"fmt"
	"slices"
	"time"
)

// This file says what the milestones mean for the laws. Change it together with "Policy changes" in docs/guarantees.md, and
// with the tasks in docs/runbook.md. A Rename and an Edit mean nothing: all usage, slots and bans stay.

// mayBeIn reports whether any node may have had the policy of a milestone in an interval.
func (h *History) mayBeIn(kind MilestoneKind, in Interval) bool {
	return h.Script.timeOf(kind).widen(0, policyDelay).overlaps(in)
}

// mustBeIn reports whether all nodes had the policy of a milestone during a whole interval.
func (h *History) mustBeIn(kind MilestoneKind, in Interval) bool {
	sure := h.Script.timeOf(kind).widen(-policyDelay, -clockError)
	return sure.contains(in.From) && sure.contains(in.To)
}

// mayBeUnlimited reports whether a call may have been decided while limits were paused.
func (h *History) mayBeUnlimited(c *Call) bool { return h.mayBeIn(PauseLimits, c.decision().Interval) }

// checkPause looks for a request that a paused limit has refused, or has kept in its queue.
func (h *History) checkPause(c *client) []Violation {
	for _, call := range c.calls {
		isRefused := call.Outcome == Denied || call.Outcome == Unavailable && !call.drained
		hasWaited := call.length() > answerTime && !h.anyEvent(call.Interval, (*Event).movesOwners)
		if call.Op != Settle && h.mustBeIn(PauseLimits, call.Interval) && (isRefused || hasWaited) {
			return []Violation{{Denial, h.Script.Limits[c.limits[0]], 1, fmt.Sprintf("%s, while limits were paused", call.describe())}}
		}
	}
	return nil
}

// suspendsBans reports whether a denial came within one period after a pause or a raise, and so may have begun no ban.
func (a *account) suspendsBans(denial *Call) bool {
	recently := denial.widen(a.period(), 0)
	raiseEnds := a.Script.timeOf(Raise).To
	return a.mayBeIn(PauseLimits, recently.widen(0, unsent)) || recently.widen(clockError, clockError).contains(raiseEnds)
}

// splitByPeriod returns an account for each period of a long limit. A settlement belongs to the period of its reservation,
// or in which its cost has moved. A call at the very end of the month is in both, and need not count in either.
func (a *account) splitByPeriod() []*account {
	if !a.renews() || !a.Script.has(MonthEnd) {
		a.findOptionalTokens()
		return []*account{a}
	}
	midnight := a.Script.timeOf(MonthEnd).From
	old := a.during(Interval{0, midnight})
	old.hasEnded = true
	old.findOptionalTokens()
	next := a.during(Interval{midnight, forever})
	next.previous = old
	next.findOptionalTokens()
	return []*account{old, next}
}

func (a *account) during(period Interval) *account {
	part := *a
	part.calls = slices.DeleteFunc(slices.Clone(a.calls), func(c *Call) bool {
		return !a.chargedIn(c).widen(clockError, clockError).overlaps(period)
	})
	return &part
}

// withheldPart is how much of an Exact quota other nodes may hold as leases and allowances.
const withheldPart = 1./16 + 1./64

// uncountedInYear returns the tokens that excuses for milestones let a quota lack.
func (a *account) uncountedInYear() float64 {
	return a.movedInTypo() + a.tolerates(leasedInPause, a.lastInPause) + a.tolerates(heldInPause, a.crowdedOutInPause)
}

// findOptionalTokens finds the admitted tokens that the pool need not count.
func (a *account) findOptionalTokens() {
	if len(a.Script.Milestones) == 0 {
		return
	}
	a.optional = map[*Call]int{}
	used := int(a.leastDebt())
	for _, c := range a.byEnd() {
		tokens := a.tokens(c)
		switch {
		case tokens == 0:
		case a.isAtMidnight(c), a.mayHaveTypo(c):
			a.optional[c] = tokens
		case a.mayBeUnlimited(c):
			room := a.roomInPause(c, used)
			a.optional[c] = tokens - min(tokens, room)
			if a.isExact() && float64(room) <= withheldPart*a.sizeIn(c.widen(policyDelay, 0)) {
				a.lastInPause += float64(a.tokens(c))
			} else if room > 0 && room <= a.estimatesBeyondSplit(c.decision()) {
				a.crowdedOutInPause += float64(a.tokens(c))
			}
		}
		used += a.tokens(c)
	}
}

func (a *account) isAtMidnight(c *Call) bool {
	return a.renews() && a.chargedIn(c).widen(clockError, clockError).contains(a.Script.timeOf(MonthEnd).From)
}

// mayHaveTypo reports whether the tokens of a call may have returned under a short period. The revert only brings back the
// usage from before the edit.
func (a *account) mayHaveTypo(c *Call) bool {
	return a.canBeEdited() && !a.hasOwnNumber() && a.mayBeIn(Typo, c.decision().Interval)
}

// losesRecordsInTypo reports whether a Typo may leave the limit without records.
func (a *account) losesRecordsInTypo() bool {
	return a.isLong() && a.Script.milestone(Typo).Per == "1m" && a.Plans == "" && !a.keepsDebt() && !a.Strict
}

// movedInTypo returns by how many tokens a count may be off because a Typo has taken the limit's records, and the revert has
// brought them back. That is the traffic of about a second around each change, with its estimates.
func (a *account) movedInTypo() (tokens float64) {
	if !a.losesRecordsInTypo() {
		return 0
	}
	typo := a.Script.timeOf(Typo)
	for _, c := range a.calls {
		around := c.widen(policyDelay, max(policyDelay, c.client.keeps))
		if c.Op != Settle && c.Outcome == Admitted && (around.contains(typo.From) || around.contains(typo.To)) {
			tokens += float64(c.Cost)
		}
	}
	return a.tolerates(recordsChanged, tokens)
}

// overchargedInTypo returns the tokens that a fault may have charged while a Typo left the limit without records. Such a limit
// counts the leases and estimates of a missing node as used, and they follow what the client asks for.
func (a *account) overchargedInTypo(e *Event) (tokens float64) {
	if !a.losesRecordsInTypo() || !e.movesOwners() || !a.mayBeIn(Typo, e.effect()) {
		return 0
	}
	for _, c := range a.calls {
		if c.Op != Settle && e.widen(policyDelay, policyDelay).overlaps(c.Interval) {
			tokens += float64(c.Cost)
		}
	}
	return a.tolerates(faultInTypo, tokens)
}

// roomInPause returns how many tokens of a call a paused limit must count. It either counts the whole cost, or is too full
// for it. A rate's tokens soon return, so they need not count.
func (a *account) roomInPause(c *Call, used int) int {
	if !a.isLong() {
		return 0
	}
	size := int(a.leastSizeIn(c.decision().Interval))
	if a.hasOwnNumber() {
		size = c.decision().number
	}
	reserved := c.client.parallel * c.client.estimate
	return max(0, size-used-reserved-c.decision().Cost+1)
}

// estimatesBeyondSplit returns the estimates that still count for a call, because they were settled on the other side of a split.
func (a *account) estimatesBeyondSplit(c *Call) (tokens int) {
	for _, settle := range a.calls {
		if settle.Op != Settle || settle.repeats || settle.From > c.To {
			continue
		}
		separates := func(e *Event) bool {
			return e.Kind == Split && e.effect().overlaps(settle.Interval) && e.affects(settle.Node) != e.affects(c.Node)
		}
		if a.anyEvent(c.Interval, separates) {
			tokens += settle.decision().Cost
		}
	}
	return tokens
}

// optionalTokens returns how many tokens the pool may count beyond account.tokens.
func (a *account) optionalTokens() float64 {
	var tokens, beyondLimit float64
	for c, n := range a.optional {
		if a.mustBeIn(PauseLimits, c.decision().Interval) && !a.anyEvent(c.decision().Interval, (*Event).movesOwners) {
			beyondLimit += float64(n)
		} else {
			tokens += float64(n)
		}
	}
	if beyondLimit == 0 {
		return tokens
	}
	pause := a.Script.timeOf(PauseLimits)
	room := max(0, a.sizeIn(pause)-a.sum(Interval{0, pause.To}, nil)) + a.underestimated()
	if !a.isExact() {
		room += extraRequests * maxCost
	}
	return tokens + min(beyondLimit, room)
}

// keepsDebt reports whether a cost above what is left becomes a debt.
func (l Limit) keepsDebt() bool { return l.Kind == Always || l.Kind == Priced }

// leastDebt returns the tokens of the previous period that must count in this one.
func (a *account) leastDebt() float64 {
	old := a.previous
	if old == nil || !a.keepsDebt() || a.Script.has(Typo) {
		return 0
	}
	return max(0, old.sum(always, nil)-old.total(always, old.unrecorded)-max(old.sizeIn(always), a.sizeIn(always)))
}

// mostDebt returns those that may. A client of a Gossip limit repays what it has got too much.
func (a *account) mostDebt() float64 {
	old := a.previous
	if old == nil || a.isExact() && !a.keepsDebt() {
		return 0
	}
	size := old.leastSizeIn(always)
	if old.hasOwnNumber() {
		size = float64(a.numberAt(lowestLevel))
	}
	return max(0, old.sum(always, nil)+old.uncertain()-size)
}

// periodBegan returns when the current period of a limit began, or 0.
func (r *runner) periodBegan(l Limit) time.Duration {
	if l.renews() && r.Script.isIn(MonthEnd, r.cluster.Now()) {
		return r.Script.timeOf(MonthEnd).From
	}
	return 0
}
