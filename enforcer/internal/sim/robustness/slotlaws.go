package robustness

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// slotUse is the time in which a client was sure to have a slot.
type slotUse struct {
	reserve *Call
	Interval
}

// slotUses returns the admitted reservations, ordered by their beginning.
func (a *account) slotUses() (uses []slotUse) {
	released := map[*Call]time.Duration{}
	for _, c := range slices.Backward(a.calls) {
		if c.Op == Settle {
			released[c.releases] = c.From
		}
	}
	for _, c := range a.calls {
		if c.Op == Reserve && c.Outcome == Admitted {
			uses = append(uses, slotUse{c, Interval{c.To, cmp.Or(released[c], forever)}})
		}
	}
	slices.SortStableFunc(uses, func(a, b slotUse) int { return cmp.Compare(a.From, b.From) })
	return uses
}

// mayBeLost reports whether the pool may have forgotten a reservation by some time.
func (h *History) mayBeLost(reserve *Call, by time.Duration) bool {
	return slices.ContainsFunc(h.Events, func(e Event) bool {
		switch {
		case e.effect().From > by || reserve.From > e.effect().To:
			return false
		case e.stopsAll() && h.Script.stores() && e.Volume == "" && !e.missesDatabase():
			return e.lastSecond().overlaps(reserve.Interval)
		}
		return e.losesBoth() || e.crashes() && e.effect().overlaps(reserve.Interval) && slices.Contains(e.Nodes, reserve.Node)
	})
}

// checkSlotsInUse counts the slots in use whenever another one was granted.
func (a *account) checkSlotsInUse() string {
	lacksOwner := func(c *Call) bool {
		return a.mayLackOwner(c) || slices.ContainsFunc(a.Events, func(e Event) bool { return e.outlasts(c) })
	}
	lacksOwnerOrStalls := func(c *Call) bool { return lacksOwner(c) || a.followsStall(c) }
	var open []slotUse
	for _, u := range a.slotUses() {
		open = append(slices.DeleteFunc(open, func(o slotUse) bool { return o.To <= u.From }), u)
		size := a.sizeAt(u.From)
		if a.countSlots(open, u.From, lacksOwner, len(a.Events)) <= size {
			continue
		}
		pauses := min(len(a.Stalls), 1) // all stalls together count as one pause of an enforcer
		if a.countSlots(open, u.From, lacksOwnerOrStalls, len(a.Events)+pauses) > size {
			return fmt.Sprintf("had %d slots of %.0f at %v", len(open), size, u.From)
		}
		a.excuse(Bound, u.reserve)
	}
	return ""
}

// countSlots returns how many of the open slots count against the limit at a time, after some outages of the owner.
func (a *account) countSlots(open []slotUse, at time.Duration, lacksOwner func(*Call) bool, outages int) float64 {
	var counted, withoutOwner float64
	for _, o := range open {
		switch {
		case a.mayBeLost(o.reserve, at):
		case a.onUnreachable() != "Deny" && lacksOwner(o.reserve):
			withoutOwner++
		default:
			counted++
		}
	}
	if a.onUnreachable() == "LocalShare" { // in each outage, each node may grant its share, or one slot
		counted += max(0, withoutOwner-(a.sizeAt(at)+a.maxNodes())*float64(outages))
	}
	return counted
}

// checkSettlements looks for holds that the pool did not know. A limit with records needs no hold to settle it.
func (a *account) checkSettlements() []Violation {
	unknown := slices.DeleteFunc(slices.Clone(a.calls), func(c *Call) bool { return c.Outcome != Unknown || a.mayBeLost(c.releases, c.To) })
	if len(unknown) == 0 || a.isLong() {
		return nil
	}
	c := unknown[0]
	return []Violation{{Lost, a.Limit, len(unknown), fmt.Sprintf(
		"%s could not settle at node %d at %v: the hold of node %d from %v is unknown", a.name(), c.Node, c.To, c.releases.Node, c.releases.To)}}
}

// checkFreeSlots checks that the audit got all slots that were not in use.
func (a *account) checkFreeSlots() string {
	free := a.sizeAt(forever) - a.leaked()
	got := 0.0
	for _, u := range a.slotUses() {
		if u.reserve.audit {
			got++
		} else if u.To == forever {
			free--
		}
	}
	if got < free {
		return fmt.Sprintf("got %.0f of its %.0f free slots", got, free)
	}
	return ""
}

// leaked returns how many slots may be in use without a client that knows them: the answer was lost, or the
// node that should return the slot of a refused request has crashed, or the storage has missed its return.
func (a *account) leaked() (n float64) {
	waiting := 0.0
	for _, c := range a.calls {
		crashed := slices.ContainsFunc(a.Events, func(e Event) bool {
			return e.crashes() && slices.Contains(e.Nodes, c.Node) && Interval{e.From, e.From}.widen(unreplicated, 0).overlaps(c.Interval)
		})
		unstored := slices.ContainsFunc(a.Events, func(e Event) bool {
			return e.crashes() && e.missesDatabase() && e.unstored().overlaps(c.Interval) || e.stopsAll() && a.Script.stores() && e.lastSecond().overlaps(c.Interval)
		})
		switch unanswered := c.Op == Reserve && (c.Outcome == NoAnswer || crashed); {
		case unanswered && c.Wait > 0 && crashed:
			waiting++
		case unanswered, c.Op == Settle && (unstored || a.mayBeLost(c.releases, c.To) && a.Script.stores()):
			n++
		}
	}
	return n + min(waiting, a.unusedAtCrashes())
}

// checkStarvation checks that a client who obeys Retry-After gets a slot of a busy capacity.
func (a *account) checkStarvation() string {
	const maxDenials = 10
	denials := 0
	leakedAll := a.Script.stores() && a.mayHaveLeakedAll(a.position)
	for _, c := range a.calls {
		disturbs := func(e Event) bool { // slots whose return a volume lacks stay in use until their timeout
			return !e.planned() && e.effect().overlaps(c.Interval) || (e.Volume != "" || e.stopsAll() && leakedAll) && e.From < c.To
		}
		switch {
		case c.Client != starving || c.Op != Reserve:
		case c.Outcome != Denied || slices.ContainsFunc(a.Events, disturbs):
			denials = 0
		case denials == maxDenials:
			miss := fmt.Sprintf("denied client %s more than %d times in a row, until %v", starving, maxDenials, c.To)
			if !a.voids(Denial, c.Interval, miss) {
				return miss
			}
			denials = 0
		default:
			denials++
		}
	}
	return ""
}
