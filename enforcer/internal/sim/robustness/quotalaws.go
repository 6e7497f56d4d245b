package robustness

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the laws of quotas and budgets.

const (
	// quotaPeriod is so long that no token returns during a run. Only a MonthEnd or a Typo returns any.
	quotaPeriod = 365 * 24 * time.Hour

	// extraRequests is how many requests a healthy pool may admit above a Gossip quota.
	extraRequests = 2
)

func isAudit(c *Call) bool { return c.audit }
func isLoad(c *Call) bool  { return !c.audit }

// checkQuota compares the tokens up to each admitted call with the quota of that time.
func (a *account) checkQuota() string {
	excesses := map[*Event]float64{}
	for i := range a.Events {
		e := &a.Events[i]
		excesses[e] = a.excess(e) + a.unchecked(e)
	}
	tolerance := a.underestimated() + a.timeoutExcess()(always) + a.uncountedInYear()
	extra := 0
	if !a.isExact() || a.excuses(costWasInFlight, a.Kind == Always && !a.keepsToItsQuota()) {
		extra = extraRequests
	}
	got := 0.0
	all := a.admissions(isLoad)
	admitted := newTally(all)
	lastMove := time.Duration(0) // a cost may get here later than its call, and so meet a raise or a failure
	for i, c := range all {
		got += c.tokens
		lastMove = max(lastMove, c.paidAt)
		until := max(c.To, lastMove)
		bound := a.sizeSince(0, Interval{c.From, until}, admitted) + tolerance
		bound += a.total(Interval{0, until}, func(e *Event) float64 { return excesses[e] })
		for _, last := range all[max(0, i+1-extra) : i+1] {
			bound += last.tokens
		}
		if got > bound && !a.excuses(costWasInFlight, got <= bound+a.inFlightAfterPause(c.To)) {
			return fmt.Sprintf("got %.0f tokens until %v; the bound is %.0f", got, c.To, bound)
		}
	}
	return ""
}

// inFlightAfterPause returns the tokens of the requests that a paused node has let pass together by some time, before their
// costs arrived. Only a quota with credits is so small that it ends within a client's burst, whose requests cost more than 1.
func (a *account) inFlightAfterPause(by time.Duration) (tokens float64) {
	cost := 1
	if a.payer == itsQuota {
		cost = max(1, a.clients[0].cost)
	}
	for _, c := range a.calls {
		if a.Kind == Always && c.Cost == 0 && c.Outcome == Admitted && c.To <= by && a.wasPaused(c) {
			tokens += float64(cost)
		}
	}
	return tokens
}

func (a *account) checkLost() string {
	used, rest := a.sum(always, isLoad), a.sum(always, isAudit)
	bound := max(0, a.sizeAt(forever)-used-a.leastDebt()+a.total(always, a.unrecorded)+a.uncountedInYear())
	if !a.isExact() {
		bound += extraRequests // of one token each
	}
	if rest > bound {
		return fmt.Sprintf("had used %.0f tokens, and got %.0f more; the bound is %.0f", used, rest, bound)
	}
	return ""
}

func (a *account) checkDoubled() string {
	used, rest := a.sum(always, isLoad), a.sum(always, isAudit)
	if bound := a.sizeAt(forever) - used - a.uncertain(); rest < bound {
		return fmt.Sprintf("had used %.0f tokens, and got only %.0f more; the bound is %.0f", used, rest, bound)
	}
	return ""
}

// uncertain returns the tokens that the pool may count, although the client does not know that it has used them.
func (a *account) uncertain() float64 {
	unanswered := 0.0
	for _, c := range a.calls {
		if c.Outcome == NoAnswer && c.Op != Settle { // the client repeats a settlement
			unanswered += float64(c.Cost)
		}
	}
	ofMilestones := a.optionalTokens() + a.mostDebt() + a.movedInTypo() + a.total(always, a.overchargedInTypo)
	return a.tolerates(answerLost, unanswered) + a.total(always, a.unsettled) + ofMilestones
}

// checkDebt checks that a client of a bucket owes only tokens that were above its quota when it got them. So a lower quota
// leaves no debt. The last denial of the audit shows the debt as the time until the next token.
func (a *account) checkDebt() string {
	if a.Kind != Quota || a.Algorithm != policy.TokenBucket || len(a.calls) == 0 {
		return ""
	}
	last := a.calls[len(a.calls)-1]
	debt := a.sizeAt(forever)*last.RetryAfter.Seconds()/a.Script.quotaPeriodAt(forever).Seconds() - float64(last.Cost)
	used := a.uncertain()
	bound := used
	for _, c := range a.admissions(nil) {
		used += c.tokens
		size := a.leastSizeIn(c.Interval)
		if a.hasOwnNumber() {
			size = a.sizeAt(forever)
		}
		bound += min(c.tokens, max(0, used-size))
	}
	if debt > bound {
		return fmt.Sprintf("owes %.0f tokens, but got only %.0f above its quota", debt, bound)
	}
	return ""
}

// checkCrowd compares what the crowd has used with what the pool has counted.
func (h *History) checkCrowd() (all []Violation) {
	for i, l := range h.Script.Limits {
		wrong := map[Law]int{}
		for _, m := range h.crowd {
			switch {
			case m.limit != i || m.call.Outcome == NoAnswer:
			case m.counted > m.used:
				wrong[Doubled]++
			case m.counted == m.used:
			case l.hasSlots() && h.mayBeLost(m.call, forever):
			case h.excuses(unsavedUsage, h.anyEvent(always, func(e *Event) bool { return h.mayBeUnsaved(e, m.call.To) })):
			case !h.excuses(lostBothCopies, h.anyEvent(always, h.losesRecords)):
				wrong[Lost]++
			}
		}
		for _, law := range slices.Sorted(maps.Keys(wrong)) {
			all = append(all, Violation{Law: law, Limit: l, Detail: fmt.Sprintf("%d clients of the crowd have a wrong count", wrong[law])})
		}
	}
	return all
}
