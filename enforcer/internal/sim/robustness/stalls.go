package robustness

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// This file has all that stalls of the machine can explain. A run in virtual time has no stalls.

const (
	// A stall can keep calls from their owner for backlogFactor times its length afterwards, and for at most maxBacklog.
	backlogFactor = 5
	maxBacklog    = time.Second

	// Stalls delay the news of a ban by their own length, and by at most maxBanDelay.
	maxBanDelay = takeover

	// These bounds of docs/guarantees.md are for one paused enforcer. They cap what all stalls of a run can explain
	// together: a short Gossip limit may admit one burst and pausedRefill of its rate too much, and a long one may forget
	// the part pausedLoss of its burst.
	pausedRefill = 2 * time.Second
	pausedLoss   = 0.225
)

// Verdict is the judgement of a run. The run has failed if it has Violations. Otherwise it is void if it has Voided
// goals, and else it has passed.
type Verdict struct {
	Violations []Violation
	Voided     []Voided // at most one for each law
	Excused    stall.Excused
}

// OfCounts returns the verdict without the goals of time, rate and availability. A run that has not completed still fails.
func (v Verdict) OfCounts() (counts Verdict) {
	for _, broken := range v.Violations {
		isGoal := slices.Contains([]Law{Answered, Denial, Yield, InTime, Quiet}, broken.Law)
		if !isGoal {
			counts.Violations = append(counts.Violations, broken)
		}
	}
	counts.Excused = v.Excused
	return counts
}

// Voided is a goal of time, rate or availability that was missed while the machine stalled beyond the threshold.
type Voided struct {
	Detail string
	Stalls stall.Stalls
}

// explained has what the laws have attributed to stalls.
type explained struct {
	voided map[Law]Voided
	calls  map[Law]map[*Call]bool

	admissions int // beyond the usual bound of a rate or a ban; they have caps of their own
}

func newExplained() explained {
	return explained{voided: map[Law]Voided{}, calls: map[Law]map[*Call]bool{}}
}

// Verdict compares the history with the laws.
func (h *History) Verdict() Verdict {
	h.explained = newExplained()
	var v Verdict
	for _, check := range h.checks() {
		v.Violations = append(v.Violations, check()...)
	}
	v.Excused.Of = h.countCalls(func(*Call) bool { return true })
	v.Excused.Calls = h.explained.admissions
	for _, law := range slices.Sorted(maps.Keys(h.explained.calls)) {
		excused := stall.Excused{Calls: len(h.explained.calls[law]), Of: h.countCalls(law.judges)}
		v.Excused.Calls += excused.Calls
		// Too many excused calls are a missed goal of availability. That includes the slots that onUnreachable has granted.
		if err := excused.Err(); err != nil && !h.voids(law, always, err.Error()) {
			v.Violations = append(v.Violations, Violation{Law: law, Detail: err.Error()})
		}
	}
	for _, law := range slices.Sorted(maps.Keys(h.explained.voided)) {
		v.Voided = append(v.Voided, h.explained.voided[law])
	}
	return v
}

// judges reports whether a call is of the kind that a stall can excuse from the law.
func (l Law) judges(c *Call) bool {
	switch l {
	case Denial:
		return c.client.honest && c.Op != Settle && !c.audit
	case Answered:
		return !c.audit
	case Bound:
		return c.Op == Reserve
	default:
		return c.Wait > 0
	}
}

func (h *History) countCalls(counts func(*Call) bool) (n int) {
	for _, c := range h.clients {
		for _, call := range c.calls {
			if counts(call) {
				n++
			}
		}
	}
	return n
}

// voids reports whether the machine stalled beyond the threshold when a goal was missed, or so shortly before that the
// pool may not have recovered. If so, it records the miss. Never call it for a wrong count.
func (h *History) voids(law Law, in Interval, miss string) bool {
	stalls := h.Stalls.Between(in.From-aftermath, in.To)
	if !stalls.Void() {
		return false
	}
	h.explained.voided[law] = Voided{Detail: fmt.Sprintf("%s: %s", law, miss), Stalls: stalls}
	return true
}

// blameStall records that a stall explains why a call breaks a law.
func (h *History) blameStall(law Law, c *Call) {
	if h.explained.calls[law] == nil {
		h.explained.calls[law] = map[*Call]bool{}
	}
	h.explained.calls[law][c] = true
}

// stalled returns for how long the machine stalled in an interval.
func (h *History) stalled(in Interval) time.Duration { return h.Stalls.Between(in.From, in.To).Total() }

// followsStall reports whether a stall, or the backlog after it, may have kept a call from the owner.
func (h *History) followsStall(c *Call) bool {
	return slices.ContainsFunc(h.Stalls, func(s stall.Interval) bool {
		backlog := min(backlogFactor*(s.To-s.From), maxBacklog)
		return Interval(s).widen(0, backlog).overlaps(c.Interval)
	})
}

// stallsExplainRefusal reports whether it is void or excused that a call was denied, or not decided.
func (h *History) stallsExplainRefusal(law Law, c *Call) bool {
	if h.voids(law, c.Interval, c.describe()) {
		return true
	}
	if c.Outcome == Denied || !h.followsStall(c) {
		return false
	}
	if c.Outcome == Unavailable && Denial.judges(c) { // the 503s of honest clients have a cap of their own
		law = Denial
	}
	h.blameStall(law, c)
	return true
}

// stallsExplainDelay reports whether it is void or excused that a call has waited in an interval, for longer than allowed.
// Stalls excuse only their own length.
func (h *History) stallsExplainDelay(law Law, c *Call, in Interval, allowed time.Duration) bool {
	if h.voids(law, in, c.describe()) {
		return true
	}
	if in.To-in.From-h.stalled(in) > allowed {
		return false
	}
	h.blameStall(law, c)
	return true
}

// unreported returns how many tokens a rate may admit too much in an interval, because stalls have delayed the reports of
// Gossip.
func (a *account) unreported(in Interval) float64 {
	if a.isExact() || a.Sharing == "Local" {
		return 0
	}
	size := a.sizeIn(in)
	refill := size / a.period().Seconds()
	forgotten := size
	if a.PerMinute > 0 {
		forgotten = pausedLoss * size
	}
	return min(a.stalled(in).Seconds()*refill*a.nodesIn(in), forgotten+pausedRefill.Seconds()*refill)
}
