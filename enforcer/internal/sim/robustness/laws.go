package robustness

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Law is one of the promises in the package comment.
type Law string

// The laws.
const (
	Bound     Law = "bound"
	Lost      Law = "lost"
	Doubled   Law = "doubled"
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

func (h *History) checkLaws() (all []Violation) {
	for _, problem := range h.problems {
		all = append(all, Violation{Law: Completes, Detail: problem})
	}
	if h.IdleFrames > h.heartbeats()+h.fading() || h.LastFrames > h.heartbeats() {
		miss := fmt.Sprintf("%d idle nodes send %.0f frames a second, and later %.0f", h.Nodes, h.IdleFrames, h.LastFrames)
		if !h.voids(Quiet, Interval{h.Load.To + idleTime, forever}, miss) {
			all = append(all, Violation{Law: Quiet, Detail: miss})
		}
	}
	for a := range h.accounts {
		for law, check := range a.laws {
			if detail := check(); detail != "" {
				all = append(all, Violation{Law: law, Limit: a.Limit, Detail: a.name() + " " + detail})
			}
		}
		all = append(all, a.checkSettlements()...)
	}
	return slices.Concat(all, h.checkHonestClients(), h.checkWaits(), h.checkCrowd(), h.checkBills())
}

// accounts yields an account for each client of each limit, and one for each capacity.
func (h *History) accounts(yield func(*account) bool) {
	for i, l := range h.Script.Limits {
		shared := &account{History: h, Limit: l, position: i}
		for _, c := range h.clients {
			if !slices.Contains(c.limits, i) {
				continue
			}
			a := &account{History: h, Limit: l, position: i}
			if l.isFair() {
				a = shared
			}
			a.clients = append(a.clients, c)
			for _, call := range c.calls {
				if slices.Contains(call.Limits, i) {
					a.calls = append(a.calls, call)
				}
			}
			if !l.isFair() && !yield(a) {
				return
			}
		}
		if l.isFair() && !yield(shared) {
			return
		}
	}
}

func (a *account) name() string {
	if a.isFair() {
		return "the capacity"
	}
	return "client " + a.clients[0].name
}

// laws yields the checks for the kind of the limit. Each returns what is wrong, or "".
func (a *account) laws(yield func(Law, func() string) bool) {
	switch {
	case a.Kind == FairSlots:
		_ = yield(Bound, a.checkSlotsInUse) && yield(Denial, a.checkStarvation) && yield(Yield, a.checkIdleSlots) &&
			(!a.Wait || yield(Doubled, a.checkFreeSlots))
	case a.hasSlots():
		_ = yield(Bound, a.checkSlotsInUse) && yield(Doubled, a.checkFreeSlots) && yield(Yield, a.checkIdleSlots)
	case a.Kind == Banning:
		yield(Lost, a.checkBan)
	case a.clients[0].adjusts != pays: // see checkBills
	case a.isLong():
		_ = yield(Bound, a.checkQuota) && yield(Lost, a.checkLost) && yield(Doubled, a.checkDoubled)
	default:
		_ = yield(Bound, a.checkRate) && yield(Yield, a.checkYield)
	}
}

// always is an interval that contains the whole run.
var always = Interval{0, forever}

// checkRate compares the admitted tokens of every interval on a grid with the bound.
func (a *account) checkRate() string {
	const grid = 250 * time.Millisecond
	cells := int((a.Load.To-a.Load.From)/grid) + 1
	began := make([]float64, cells+1) // tokens of calls before each point
	ended := make([]float64, cells+1)
	for _, c := range a.calls {
		for at, sums := range map[time.Duration][]float64{c.From: began, c.To + 1: ended} {
			if cell := max(0, int((at-a.Load.From+grid)/grid)); cell <= cells {
				sums[cell] += float64(a.tokens(c))
			}
		}
	}
	for i := 1; i <= cells; i++ {
		began[i] = began[i] + began[i-1]
		ended[i] = ended[i] + ended[i-1]
	}
	excesses := map[*Event]float64{}
	for i := range a.Events {
		excesses[&a.Events[i]] = a.excess(&a.Events[i])
	}
	excused := 0.0
	for i := range cells {
		for j := i + 1; j <= cells; j++ {
			in := Interval{a.Load.From + time.Duration(i)*grid, a.Load.From + time.Duration(j)*grid}
			bound := a.rateBound(in) + a.total(in, func(e *Event) float64 { return excesses[e] })
			got := ended[j] - began[i] // only calls that lie within the interval
			if got <= bound {
				continue
			}
			if withStalls := bound + a.unreported(in); got > withStalls {
				return fmt.Sprintf("got %.0f tokens from %v to %v; the bound is %.0f", got, in.From, in.To, withStalls)
			}
			excused = max(excused, got-bound)
		}
	}
	a.explained.admissions += int(math.Ceil(excused)) // each has cost at least one token
	return ""
}

// rateBound returns what a rate admits in an interval without faults.
func (a *account) rateBound(in Interval) float64 {
	size := a.sizeAt(in.To)
	periods := in.seconds() / a.period().Seconds()
	if a.Algorithm == policy.FixedWindow && a.PerMinute > 0 {
		periods = a.windowsBegun(in)
	} else if a.Algorithm == policy.FixedWindow || a.Algorithm == policy.SlidingWindow {
		periods++ // the interval may touch one more window
	}
	switch {
	case a.Sharing == "Local":
		return size * (1 + periods) * a.maxNodes()
	case a.isExact() && a.Strict:
		return a.strictBound(in)
	case a.isExact():
		return size * (1 + periods)
	}
	return size*(1+1.02*periods) + a.tolerance()
}

// windowsBegun returns how many fixed windows may begin in an interval. The clocks of the nodes differ a little.
func (a *account) windowsBegun(in Interval) float64 {
	in = in.widen(unreplicated, unreplicated)
	return float64(a.Epoch.Add(in.To).Truncate(a.period()).Sub(a.Epoch.Add(in.From).Truncate(a.period())) / a.period())
}

func isAudit(c *Call) bool { return c.audit }
func isLoad(c *Call) bool  { return !c.audit }

func (a *account) checkQuota() string {
	for _, until := range append(a.raises(), forever) {
		in := Interval{0, until}
		bound := a.sizeAt(until) + a.tolerance() + a.total(in, a.excess) + a.underestimated()
		if got := a.sum(in, isLoad); got > bound {
			return fmt.Sprintf("got %.0f tokens until %v; the bound is %.0f", got, min(until, a.Load.To), bound)
		}
	}
	return ""
}

func (a *account) checkLost() string {
	used, rest := a.sum(always, isLoad), a.sum(always, isAudit)
	if bound := max(0, a.sizeAt(forever)-used+a.total(always, a.forgotten)) + a.auditExcess(); rest > bound {
		return fmt.Sprintf("had used %.0f tokens, and got %.0f more; the bound is %.0f", used, rest, bound)
	}
	return ""
}

func (a *account) checkDoubled() string {
	used, rest := a.sum(always, isLoad), a.sum(always, isAudit)
	uncertain := a.unknownEstimates()
	for _, c := range a.calls {
		if c.Outcome == NoAnswer && c.Op != Settle { // the client repeats a settlement
			uncertain += float64(c.Cost)
		}
	}
	if bound := a.sizeAt(forever) - used - uncertain - a.total(always, a.unsettled); rest < bound {
		return fmt.Sprintf("had used %.0f tokens, and got only %.0f more; the bound is %.0f", used, rest, bound)
	}
	return ""
}

// checkCrowd compares what the crowd has used with what the pool has counted.
func (h *History) checkCrowd() (all []Violation) {
	for i, l := range h.Script.Limits {
		a := &account{History: h, Limit: l}
		wrong := map[Law]int{}
		if slices.ContainsFunc(h.Events, func(e Event) bool { return h.losesRecords(&e) || e.losesBoth() && l.hasSlots() }) {
			continue
		}
		forgotten := int(a.total(always, a.forgotten))
		if l.hasSlots() {
			forgotten = 0
		}
		for _, m := range h.crowd {
			switch {
			case m.limit != i || m.call.Outcome == NoAnswer:
			case m.counted < m.used-forgotten:
				wrong[Lost]++
			case m.counted > m.used:
				wrong[Doubled]++
			}
		}
		for _, law := range slices.Sorted(maps.Keys(wrong)) {
			all = append(all, Violation{Law: law, Limit: l, Detail: fmt.Sprintf("%d clients of the crowd have a wrong count", wrong[law])})
		}
	}
	return all
}
