package robustness

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the clients and the law of a limit with a ban. Change it together with docs/guarantees.md.

// Banning is a Rate whose ban lasts longer than a run.
const Banning Kind = "banning"

// banningLimit returns a limit of the kind Banning for every fourth seed.
func banningLimit(seed uint64) []Limit {
	if seed%4 != 1 {
		return nil
	}
	algorithms := []string{policy.TokenBucket, policy.SlidingWindow, policy.FixedWindow}
	return []Limit{{Kind: Banning, Sharing: []string{"", "Exact"}[seed/4%2], Algorithm: algorithms[seed/8%3]}}
}

// offenders returns the clients of a Banning limit. An offender exceeds it at first, and then stays far below it.
func offenders(newcomer time.Duration) map[string]behaviour {
	offender := behaviour{burst: 20, cost: perSecond / 4, every: 300 * time.Millisecond}
	late := offender
	late.begins = newcomer
	return map[string]behaviour{"offender": offender, "late-offender": late, "honest": {honest: true, every: 500 * time.Millisecond}}
}

// checkBan checks that no call is admitted after a denial, once all nodes can know of it.
func (a *account) checkBan() string {
	var denial *Call
	since := forever
	for _, c := range a.calls {
		if c.Outcome == Denied && c.To < since && a.bannedFrom(c) < since {
			denial = c
			since = a.bannedFrom(c)
		}
	}
	if a.clients[0].name == "offender" && !slices.ContainsFunc(a.calls, func(c *Call) bool { return c.Outcome == Denied }) {
		return "has never been denied"
	}
	for _, c := range a.calls {
		if c.Outcome != Admitted || c.From <= since || a.mayBeUnlimited(c) || a.mayLackBan(since, c) {
			continue
		}
		if delay := a.stalled(Interval{denial.To, c.From}); c.From > since+min(delay, maxBanDelay) {
			return fmt.Sprintf("was denied at %v, and admitted by node %d at %v", denial.To, c.Node, c.To)
		}
		a.explained.admissions++
	}
	return ""
}

// bannedFrom returns when all nodes must know the ban that a denial begins, or forever if they need not.
func (a *account) bannedFrom(denial *Call) time.Duration {
	if a.isExact() && a.excuses(banUnchecked, a.mayLackOwner(denial) || a.stalled(denial.Interval) > 0) {
		return forever
	}
	if a.suspendsBans(denial) {
		return forever
	}
	spreading := denial.widen(0, unsent)
	since := spreading.To
	for _, e := range a.Events {
		if e.Kind == Split && e.effect().overlaps(spreading) {
			since = max(since, e.effect().To)
		}
	}
	return since
}

// mayLackBan reports whether the node of a call need not know a ban that all nodes had at some time.
func (a *account) mayLackBan(since time.Duration, c *Call) bool {
	return slices.ContainsFunc(a.Events, func(e Event) bool {
		unstored := e.missesDatabase() && e.unstored().widen(0, unsent).contains(since) || a.mayBeUnsaved(&e, since)
		lost := e.stopsAll() && (a.losesRecords(&e) && e.effect().To >= since || unstored) && e.From < c.To
		missed := e.Kind == Pause && e.affects(c.Node) && since > e.From && e.widen(0, unsent).overlaps(c.Interval)
		beganAnew := e.Gap > 0 && e.Volume == EmptyVolume && e.effect().overlaps(c.Interval)
		return a.excuses(banLostWithAll, lost) || a.excuses(banDuringPause, missed) || a.excuses(emptyVolumeFirst, beganAnew && e.Orderly) ||
			a.excuses(banNotCopied, e.losesBoth() && e.Kind != Split && !e.Orderly && e.effect().overlaps(c.Interval))
	})
}
