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
			released[c.releases] = a.earliestReturn(c)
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
	return h.anyEvent(Interval{reserve.From, by}, func(e *Event) bool {
		if e.stopsAll() && h.Script.stores() && !e.damagesVolume() && !e.missesDatabase() {
			return h.excuses(holdUnstored, e.lastSecond().overlaps(reserve.Interval)) || h.excuses(holdOfGuestAlone, h.leavesGuestsAlone(e, reserve))
		}
		return h.excuses(holdLostWithBoth, e.losesBoth())
	})
}

// leavesGuestsAlone reports whether a reservation came while the only enforcer of a pool with guests was restarting, or before they
// had found it again. No other enforcer can tell it that there are guests.
func (h *History) leavesGuestsAlone(e *Event, reserve *Call) bool {
	return e.Before == 1 && h.Script.Guests > 0 && e.widen(0, takeover).overlaps(reserve.Interval)
}

// checkSlotsInUse counts the slots in use whenever another one was granted.
func (a *account) checkSlotsInUse() string { return a.checkSlotsBelow(0) }

// checkSlotsBelow is checkSlotsInUse for clients that must leave some slots.
func (a *account) checkSlotsBelow(reserved float64) string {
	lacksOwner := func(c *Call) bool { return a.excuses(slotUnchecked, a.mayLackOwner(c)) }
	lacksOwnerOrStalls := func(c *Call) bool { return lacksOwner(c) || a.followsStall(c) }
	var open []slotUse
	for _, u := range a.slotUses() {
		open = append(slices.DeleteFunc(open, func(o slotUse) bool { return o.To <= u.From }), u)
		size := a.sizeIn(u.reserve.Interval) - reserved
		exceeds := func(lacksOwner func(*Call) bool, outages int) bool { // slots from before a halving may be above the limit
			before := a.countSlots(open[:len(open)-1], u.From, lacksOwner, outages)
			return a.countSlots(open, u.From, lacksOwner, outages) > max(size, before)
		}
		if !exceeds(lacksOwner, len(a.Events)) {
			continue
		}
		pauses := min(len(a.Stalls), 1) // all stalls together count as one pause of an enforcer
		if exceeds(lacksOwnerOrStalls, len(a.Events)+pauses) {
			return fmt.Sprintf("had %d slots of %.0f at %v", len(open), size, u.From)
		}
		a.blameStall(Bound, u.reserve)
	}
	return ""
}

// countSlots returns how many of the open slots count against the limit at a time, after some outages of the owner.
func (a *account) countSlots(open []slotUse, at time.Duration, lacksOwner func(*Call) bool, outages int) float64 {
	var counted, withoutOwner float64
	for _, o := range open {
		switch {
		case a.mayBeLost(o.reserve, at), a.mayBeUnlimited(o.reserve):
		case a.onUnreachable() != "Deny" && lacksOwner(o.reserve):
			withoutOwner++
		default:
			counted++
		}
	}
	if a.onUnreachable() == "LocalShare" { // in each outage, each node may grant its share, or one slot
		counted += max(0, withoutOwner-(a.sizeIn(Interval{0, at})+a.nodesIn(Interval{0, at}))*float64(outages))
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
	free := a.sizeAt(forever) - a.leaked(forever)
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

// leaked returns how many slots may be in use by some time without a client that knows them: the node that took the slot has
// crashed, or the storage has missed its return.
func (a *account) leaked(by time.Duration) float64 {
	var taken, waiting, restored float64
	for _, c := range a.calls {
		crashed := a.anyEvent(c.Interval, func(e *Event) bool {
			return e.crashes() && e.affects(c.Node) && e.start().widen(unreplicated, 0).overlaps(c.Interval)
		})
		switch unanswered := c.Op == Reserve && c.Outcome != Admitted && (c.Outcome == NoAnswer || crashed); {
		case c.To > by:
		case unanswered && c.Wait > 0 && crashed:
			waiting++
		case unanswered:
			taken++
		case c.Op == Settle && a.mayBeRestored(c):
			restored++
		}
	}
	return restored + a.tolerates(slotLeaked, taken+min(waiting, a.unusedAtCrashes()))
}

// mayBeRestored reports whether the storage may have brought back the slot that a call has returned.
func (a *account) mayBeRestored(settle *Call) bool {
	cameFirst := func(e Event) bool {
		return e.Gap > 0 && e.Volume == EmptyVolume && e.effect().overlaps(settle.Interval)
	}
	if a.excuses(emptyVolumeFirst, settle.Outcome == Unknown && slices.ContainsFunc(a.Events, cameFirst)) {
		return true
	}
	held := Interval{settle.releases.From, settle.To}
	wasStored := held.length() >= unstoredHold
	if !a.Script.stores() || !wasStored {
		return false
	}
	return slices.ContainsFunc(a.Events, func(e Event) bool {
		return a.excuses(returnUnstored, e.stopsAll() && e.lastSecond().overlaps(settle.Interval)) ||
			a.excuses(databaseWasDown, e.crashes() && e.missesDatabase() && e.unstored().overlaps(settle.Interval))
	})
}

// mayHaveLeakedAll reports whether crashes may have left the limit without slots for a call.
func (a *account) mayHaveLeakedAll(c *Call) bool {
	return a.hasSlots() && a.leaked(c.To) >= a.leastSizeIn(c.Interval)
}

// checkStarvation checks that a client who obeys Retry-After gets a slot of a busy capacity.
func (a *account) checkStarvation() string {
	const maxDenials = 10
	denials := 0
	for _, c := range a.calls {
		switch {
		case c.Client != starving || c.Op != Reserve:
		case c.Outcome != Denied:
			denials = 0
		case denials == maxDenials && a.excuses(allSlotsLeaked, a.mayHaveLeakedAll(c)):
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
