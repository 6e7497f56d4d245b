package robustness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
)

// Law is one of the promises in the package comment.
type Law string

// The laws.
const (
	Bound     Law = "bound"
	Lost      Law = "lost"
	Doubled   Law = "doubled"
	Answered  Law = "answered"
	Denial    Law = "denied"
	Yield     Law = "yield"
	InTime    Law = "inTime"
	Quiet     Law = "quiet"
	Billed    Law = "billed"
	Completes Law = "completes" // nodes start and stop, and calls end
)

// Violation is a broken law.
type Violation struct {
	Law   Law
	Limit Limit // zero for the laws of the whole pool

	// Refused is the number of calls that were wrongly refused. It is 0 if a count is wrong.
	Refused int
	Detail  string
}

// String describes the violation.
func (v Violation) String() string {
	if v.Limit == (Limit{}) {
		return fmt.Sprintf("%s: %s", v.Law, v.Detail)
	}
	limit, _ := json.Marshal(v.Limit) // never fails for this type
	return fmt.Sprintf("%s: %s: %s", v.Law, limit, v.Detail)
}

// Resembles reports whether two violations break the same law of the same kind of limit.
func (v Violation) Resembles(o Violation) bool {
	return v.Law == o.Law && v.Limit.Kind == o.Limit.Kind && v.Limit.Sharing == o.Limit.Sharing
}

// Violations returns the broken laws that fail the run.
func (h *History) Violations() []Violation { return h.Verdict().Violations }

// check compares a part of the history with one law.
type check func() []Violation

func (h *History) checks() []check {
	if h.accounts == nil {
		h.openAccounts()
	}
	all := []check{h.checkCompletion, h.checkQuiet, h.checkClocks}
	for _, a := range h.byPeriod {
		for law, find := range a.laws {
			all = append(all, func() []Violation { return a.violations(law, find()) })
		}
		all = append(all, a.checkSettlements)
	}
	for _, c := range h.clients {
		for _, checkClient := range []func(*client) []Violation{h.checkAnswers, h.checkDenials, h.checkWaits, h.checkPause} {
			all = append(all, func() []Violation { return checkClient(c) })
		}
	}
	return append(all, h.checkCrowd, h.checkBills)
}

func (h *History) checkCompletion() (all []Violation) {
	for _, problem := range h.problems {
		all = append(all, Violation{Law: Completes, Detail: problem})
	}
	return all
}

func (h *History) checkQuiet() []Violation {
	if h.IdleFrames <= h.heartbeats()+h.fading() && h.LastFrames <= h.heartbeats() {
		return nil
	}
	miss := fmt.Sprintf("%d idle nodes send %.0f frames a second, and later %.0f", h.Nodes, h.IdleFrames, h.LastFrames)
	if h.voids(Quiet, Interval{h.Load.To + idleTime, forever}, miss) {
		return nil
	}
	return []Violation{{Law: Quiet, Detail: miss}}
}

// violations returns the violation that a detail describes, or none for "".
func (a *account) violations(law Law, detail string) []Violation {
	if detail == "" {
		return nil
	}
	return []Violation{{Law: law, Limit: a.Limit, Detail: a.name() + " " + detail}}
}

// openAccounts makes an account for each client of each limit, and one for each capacity.
func (h *History) openAccounts() {
	for position, l := range h.Script.Limits {
		var a *account
		for _, c := range h.clients {
			if !slices.Contains(c.limits, position) {
				continue
			}
			if a == nil || !l.isFair() {
				a = &account{History: h, Limit: l, position: position}
				h.accounts = append(h.accounts, a)
			}
			a.clients = append(a.clients, c)
			for _, call := range c.calls {
				if slices.Contains(call.Limits, position) {
					a.calls = append(a.calls, call)
				}
			}
		}
	}
	for _, a := range h.accounts {
		slices.SortStableFunc(a.calls, func(x, y *Call) int { return cmp.Compare(x.From, y.From) })
		a.findTimeouts()
		h.byPeriod = append(h.byPeriod, a.splitByPayer()...)
	}
}

// accountOf returns the account of a client at one of its limits.
func (h *History) accountOf(position int, c *client) *account {
	i := slices.IndexFunc(h.accounts, func(a *account) bool { return a.position == position && slices.Contains(a.clients, c) })
	return h.accounts[i]
}

func (a *account) name() string {
	if a.isFair() {
		return "the capacity"
	}
	return "client " + a.clients[0].name + [...]string{itsQuota: " (quota)", itsCredits: " (credits)"}[a.payer]
}

// laws yields the checks for the kind of the limit. Each returns what is wrong, or "".
func (a *account) laws(yield func(Law, func() string) bool) {
	if a.Overrun && !yield(Denial, a.checkSteadyClient) || a.payer == itsCredits && !yield(Credits, a.checkCredits) {
		return
	}
	switch {
	case a.Kind == FairSlots:
		_ = yield(Bound, a.checkSlotsInUse) && yield(Denial, a.checkStarvation) && yield(Yield, a.checkIdleSlots) &&
			(!a.Wait || yield(Doubled, a.checkFreeSlots)) && (!a.Reserved || yield(Denial, a.checkReservedSlot))
	case a.hasSlots():
		_ = yield(Bound, a.checkSlotsInUse) && yield(Doubled, a.checkFreeSlots) && yield(Yield, a.checkIdleSlots)
	case a.Kind == Banning:
		yield(Lost, a.checkBan)
	case a.Kind == Small:
		_ = yield(Bound, a.checkVisits) && yield(Denial, a.checkDeniedVisits)
	case a.clients[0].adjusts != pays: // see checkBills
	case a.hasEnded:
		yield(Bound, a.checkQuota)
	case a.isLong():
		_ = yield(Bound, a.checkQuota) && yield(Lost, a.checkLost) && yield(Doubled, a.checkDoubled) && yield(Doubled, a.checkDebt)
	default:
		_ = yield(Bound, a.checkRate) && yield(Yield, a.checkYield)
	}
}

// always is an interval that contains the whole run.
var always = Interval{0, forever}
