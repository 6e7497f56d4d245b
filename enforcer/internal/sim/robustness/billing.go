package robustness

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the law of the usage view, and the clients that it needs. Change it together with docs/guarantees.md.

// adjusting is how the bill of a client differs from the level of its counter.
type adjusting uint8

const (
	pays        adjusting = iota
	refunds               // every adjustEvery-th call after its burst refunds refundCost
	resets                // an operator resets it instead of that call
	overRefunds           // that call refunds more than the client has used
	overridden            // an override applies to it, see billedOverrides
)

const (
	adjustEvery    = 5
	refundCost     = 2
	overRefundCost = 3 * adjustEvery
)

// payers returns the further clients of a limit in the view. The backup lacks the brief one, and no later call makes
// an enforcer write its rows again.
func payers(l Limit) map[string]behaviour {
	const every = 700 * time.Millisecond
	brief := behaviours(l)["small"]
	brief.begins = warmUp - 1500*time.Millisecond
	all := map[string]behaviour{"brief": brief}
	for _, name := range []string{"unlimited", "fast", "upgraded", "downgraded"} {
		b := behaviours(l)["used-up"]
		b.honest = name == "unlimited"
		b.adjusts = overridden
		all[name] = b
	}
	if l.Kind == Quota {
		all["over-refunded"] = behaviour{honest: true, every: every / 20, adjusts: overRefunds} // often enough to meet each hand-over
		all["refunded"] = behaviour{honest: true, burst: 8, cost: 5, every: every, adjusts: refunds}
		all["reset"] = behaviour{honest: true, burst: 8, cost: 5, every: every, adjusts: resets}
	}
	return all
}

// billedOverrides returns the overrides for the payers. In the second version of the policy, another client is unlimited.
func billedOverrides(l Limit, second bool) []policy.Override {
	all := []policy.Override{{Key: []string{"unlimited"}, Unlimited: true}, {Key: []string{"downgraded"}, Unlimited: true}}
	if second {
		all[1].Key = []string{"upgraded"}
	}
	if !l.Global { // which allows no short rate
		all = append(all, policy.Override{Key: []string{"fast"}, Rate: &policy.Rate{Requests: int64(quota * l.unit()), Per: "1s"}})
	}
	return all
}

// adjust turns the client's next call into a refund or a reset, if one is due.
func (r *runner) adjust(c *client, call *Call) {
	switch {
	case c.sent <= c.burst || c.sent%adjustEvery != 0:
	case c.adjusts == refunds:
		call.Cost = -refundCost
	case c.adjusts == overRefunds:
		call.Cost = -overRefundCost
	case c.adjusts == resets && slices.Contains(r.enforcers, call.Node):
		call.Op = Reset
		call.Cost = 0
		call.Deadline = 0
	}
}

// IsBilled reports whether the view has the limit.
func (l Limit) IsBilled() bool { return l.isLong() }

// span is a range of tokens.
type span struct{ low, high int }

// checkBills compares the view with what each client was admitted.
func (h *History) checkBills() (all []Violation) {
	if !h.Script.Database {
		return nil
	}
	rest := maps.Clone(h.Usage)
	check := func(a *account, client string) (detail string) {
		payer := Payer{LimitName(a.position), client}
		want := a.bill()
		unit := int64(a.unit())
		got := rest[payer]
		low := int64(want.low) * unit
		high := int64(want.high) * unit
		delete(rest, payer)
		if got < low || got > high {
			return fmt.Sprintf("client %s has %d tokens in the view, want %d to %d", client, got, low, high)
		}
		if slices.Contains(h.Keyless, payer) && !a.mayLackKey() {
			return fmt.Sprintf("client %s has no key in the view", client)
		}
		return ""
	}
	for _, a := range h.accounts {
		if !a.IsBilled() {
			continue
		}
		if detail := check(a, a.clients[0].name); detail != "" {
			all = append(all, Violation{Law: Billed, Limit: a.Limit, Detail: detail})
		}
	}
	for position, l := range h.Script.Limits {
		if l.Kind == Small && l.period() > time.Minute {
			all = append(all, h.checkVisitorsBill(position, rest)...)
		}
	}
	wrong := map[int][]string{}
	for _, m := range h.crowd {
		if a := (&account{History: h, Limit: h.Script.Limits[m.limit], position: m.limit, calls: []*Call{m.call}}); a.IsBilled() {
			if detail := check(a, m.name); detail != "" {
				wrong[m.limit] = append(wrong[m.limit], detail)
			}
		}
	}
	for position, details := range wrong {
		all = append(all, Violation{Law: Billed, Limit: h.Script.Limits[position], Detail: fmt.Sprintf("%s; %d clients of the crowd are wrong", details[0], len(details))})
	}
	maps.DeleteFunc(rest, func(_ Payer, tokens int64) bool { return tokens == 0 })
	if len(rest) > 0 {
		all = append(all, Violation{Law: Billed, Detail: fmt.Sprintf("the view has usage that no call explains: %.300s", fmt.Sprint(rest))})
	}
	return all
}

// bill returns what the view may show for the client. It is one number if all calls had an answer, all costs are
// known, and no event could lose any. A reset changes nothing: it gives the quota back, but the usage has happened.
func (a *account) bill() (sum span) {
	answered := map[*Call]*Call{} // the first settlement of each reservation that got an answer
	for _, c := range slices.Backward(a.calls) {
		if c.Op == Settle && (c.Outcome == Admitted || c.Outcome == Unknown) {
			answered[c.releases] = c
		}
	}
	for _, c := range a.calls {
		var cost span
		switch {
		case c.audit || c.Op == Settle || c.Op == Reset:
		case c.Op == Reserve:
			cost = a.billOfHold(c, answered[c])
		case c.Outcome == NoAnswer || a.tokens(c) != 0 && a.mayBeUnbilled(c):
			cost = span{min(0, c.Cost), max(0, c.Cost)}
		default:
			cost = span{a.tokens(c), a.tokens(c)}
		}
		sum = span{sum.low + cost.low, sum.high + cost.high}
	}
	sum.low = max(min(0, sum.low), sum.low-int(a.total(always, a.uncharged)))
	return sum
}

// billOfHold returns the cost of a reservation. Settle is nil if the client has not settled it.
func (a *account) billOfHold(reserve, settle *Call) span {
	kept := 0 // the most that stays charged without a settlement
	if a.Kind == Priced {
		kept = estimated
	}
	switch {
	case reserve.Outcome == Denied || reserve.Outcome == Unavailable:
		return span{}
	case reserve.Outcome == NoAnswer:
		return span{0, kept}
	case settle == nil || settle.Aborted:
		if a.mayBeUnbilled(reserve) {
			return span{0, kept}
		}
		return span{min(estimated, kept), kept}
	case a.mayBeUnbilled(settle) || settle.Outcome == Unknown && a.mayBeLost(reserve, settle.To):
		return span{0, max(kept, settle.Cost)}
	}
	return span{settle.Cost, settle.Cost}
}

// mayBeUnbilled reports whether an event may have destroyed all copies of what a call has charged.
func (a *account) mayBeUnbilled(c *Call) bool {
	return slices.ContainsFunc(a.Events, func(e Event) bool {
		lost, loses := a.unrecordedTime(&e)
		return loses && lost.contains(c.To) || a.mayBeVoided(&e, c)
	})
}

// mayBeVoided reports whether a reset followed a call that the database lacked, and enforcers ended in that outage.
// They do not hand such usage over.
func (a *account) mayBeVoided(e *Event, c *Call) bool {
	return e.Outage != "" && e.endsNodes() && e.unstored().contains(c.To) &&
		slices.ContainsFunc(a.calls, func(reset *Call) bool { return reset.Op == Reset && reset.To > c.From && reset.From < e.To })
}

// mayLackKey reports whether the view may show only the client's hash. Only the nodes that have decided its calls know
// its key. They may end before the database has it, or before a restore. The next call repairs that, unless it
// counts under another hash seed.
func (a *account) mayLackKey() bool {
	return slices.ContainsFunc(a.Events, func(e Event) bool {
		restored := slices.ContainsFunc(a.Outages, func(o Outage) bool { return o.Kind == RestoreDatabase && o.From > e.From })
		unwritten := e.Outage != "" || e.crashes() && len(a.calls) > 0 && a.calls[0].To > e.From-stored
		repaired := slices.ContainsFunc(a.calls, func(c *Call) bool { return !c.audit && c.From > e.To && a.tokens(c) > 0 })
		return e.endsNodes() && (restored || unwritten) && (!repaired || e.missesDatabase() && e.stopsAll())
	})
}

// uncharged returns the tokens that onUnreachable admitted beyond the limit. The owner does not count them.
func (a *account) uncharged(e *Event) float64 {
	if !a.isExact() || a.Kind == Always || len(a.clients) == 0 {
		return 0
	}
	return max(0, min(a.unchecked(e), a.sum(Interval{0, e.effect().To}, isLoad)-a.sizeAt(e.From))) // refunds can make both negative
}
