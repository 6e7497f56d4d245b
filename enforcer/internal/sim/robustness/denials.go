package robustness

import (
	"fmt"
	"slices"
	"time"
)

// This file has the law that no client within its limit is refused. Change it together with docs/guarantees.md.

// takeover is the time in which a pool replaces an owner that does not answer.
const takeover = 2 * time.Second

// checkHonestClients looks for denials of clients within their limits. Such a client may be told that the
// limit is unavailable, while an event hides the owner.
func (h *History) checkHonestClients() (all []Violation) {
	for _, c := range h.clients {
		if refused := h.wronglyRefused(c); len(refused) > 0 {
			detail := fmt.Sprintf("%s; %d such calls until %v", refused[0].describe(), len(refused), refused[len(refused)-1].To)
			all = append(all, Violation{Denial, h.Script.Limits[c.limits[0]], len(refused), detail})
		}
	}
	return all
}

// wronglyRefused returns the calls of a client that break the law.
func (h *History) wronglyRefused(c *client) []*Call {
	if !c.honest {
		return nil
	}
	refused := slices.DeleteFunc(slices.Clone(c.calls), func(call *Call) bool {
		return call.Op == Settle || call.Op == Reset || call.audit || !h.isFalseDenial(call)
	})
	refused = h.withoutFaults(c, refused)
	before := len(refused)
	refused = slices.DeleteFunc(refused, h.stallsExplainRefusal)
	if len(refused) < before { // the rest may now be few enough for a hand-over or a split
		return h.withoutFaults(c, refused)
	}
	return refused
}

// withoutFaults returns the refused calls of a client that no hand-over and no split explains.
func (h *History) withoutFaults(c *client, refused []*Call) []*Call {
	for _, e := range h.Events {
		missed := func(call *Call) bool { return call.Outcome == Unavailable && e.outlasts(call) }
		if rest := slices.DeleteFunc(slices.Clone(refused), missed); time.Duration(len(refused)-len(rest)-1)*c.every < e.handOverTime() {
			refused = rest
		}
	}
	if h.repaysSplit(c, refused) {
		return nil
	}
	return refused
}

func (h *History) isFalseDenial(c *Call) bool {
	l := h.Script.Limits[c.Limits[0]]
	a := &account{History: h, Limit: l, clients: []*client{c.client}, calls: c.client.calls}
	switch {
	case c.Outcome != Denied:
		return c.Outcome == Unavailable && !c.drained && !h.mayLackOwner(c)
	case c.Client == patient: // it is always at its limit, and does not wait for a bucket that cannot be checked
		lacksOwner := slices.ContainsFunc(h.Events, func(e Event) bool { return e.hidesOwner(0) && e.effect().overlaps(c.Interval) })
		return !lacksOwner && !h.mayFindQueueFull(c) && !h.mayLackReturnedSlots(c)
	case (l.hasSlots() || l.isSharedQueue()) && c.Wait > 0 && c.To-c.From >= upTo: // the owner may have returned too late for it
		return !h.mayLackOwner(c) && !h.mayHaveLeakedAll(c.Limits[0]) && (!l.hasSlots() || !h.mayLackSlots(c))
	case c.client.paced && l.Kind == Rate:
		return !a.followsBurst(c) && !a.isNearLimit(c)
	case l.Kind == FairRate:
		return !a.followsBurst(c)
	}
	return true
}

// mayLackOwner reports whether an event may have kept a call from the owner.
func (h *History) mayLackOwner(c *Call) bool {
	return slices.ContainsFunc(h.Events, func(e Event) bool { return e.hidesOwner(0) && e.ownerless(c.Node).overlaps(c.Interval) })
}

// mayLackSlots reports whether a split may have kept slots from returning during a call. The slots of the other side stay in use.
func (h *History) mayLackSlots(c *Call) bool {
	return slices.ContainsFunc(h.Events, func(e Event) bool { return e.Kind == Split && e.effect().overlaps(c.Interval) })
}

// mayFindQueueFull reports whether a call may have lost its place to the requests of a node that has just crashed. They stay
// in the queue until one of them fails to take its turn, while their clients already send new ones.
func (h *History) mayFindQueueFull(c *Call) bool {
	justCrashed := func(e Event) bool { return e.crashes() && Interval{e.From, e.From + refillTime}.contains(c.To) }
	return c.To-c.From < upTo && slices.ContainsFunc(h.Events, justCrashed)
}

// mayLackReturnedSlots reports whether a call has timed out at a capacity whose slots came from the storage. If they had
// returned in the last second before all enforcers stopped, they stay in use until their timeout.
func (h *History) mayLackReturnedSlots(c *Call) bool {
	restarted := slices.ContainsFunc(h.Events, func(e Event) bool { return e.stopsAll() && e.From < c.To })
	return restarted && h.Script.stores() && c.To-c.From >= upTo && h.mayHaveLeakedAll(c.Limits[0])
}

// ownerless returns when a node may lack an owner because of a fault: until the takeover, or while it is in a minority.
func (e *Event) ownerless(node int) Interval {
	apart := slices.Contains(e.Nodes, node) || 2*len(e.Nodes) >= e.Before
	if (e.Kind == Split || e.Kind == Pause) && apart || 2*e.Fewest <= e.Before {
		return e.effect()
	}
	return Interval{e.From - unreplicated, e.From + takeover}
}

// outlasts reports whether a hand-over of the event may have taken longer than the deadline of a call.
func (e *Event) outlasts(c *Call) bool {
	return c.waitedOut() && e.hidesOwner(c.Deadline) && e.effect().overlaps(c.Interval)
}

// handOverTime returns how long the hand-overs of the event may take together.
func (e *Event) handOverTime() time.Duration {
	if e.Kind == Rollout {
		return takeover * time.Duration(e.Before)
	}
	return takeover
}

// waitedOut reports whether a call has waited for as long as its deadline allows.
func (c *Call) waitedOut() bool { return c.Deadline > 0 && c.To-c.From >= c.Deadline*3/4 }

func (h *History) repaysSplit(c *client, refused []*Call) bool {
	isShortGossip := func(position int) bool {
		l := h.Script.Limits[position]
		return l.Kind == FairRate && !l.Wait || l.Kind == Rate && l.Sharing == ""
	}
	splits := slices.DeleteFunc(slices.Clone(h.Events), func(e Event) bool { return e.Kind != Split })
	var deniedFor time.Duration
	for _, call := range refused {
		if call.Outcome != Denied || !slices.ContainsFunc(splits, func(e Event) bool { return e.effect().overlaps(call.Interval) }) {
			return false
		}
		if !slices.ContainsFunc(splits, func(e Event) bool { return e.leavesOnlyShare(call) }) {
			deniedFor += c.every
		}
	}
	return slices.ContainsFunc(c.limits, isShortGossip) && deniedFor <= time.Duration(len(splits))*2*time.Second
}

// leavesOnlyShare reports whether a split has kept the node of a call in a minority for so long that it admits only its share.
func (e *Event) leavesOnlyShare(c *Call) bool {
	inMinority := slices.Contains(e.Nodes, c.Node) && 2*len(e.Nodes) <= e.Before
	return inMinority && Interval{e.From + prediction, e.To}.contains(c.To)
}

// FalseDenials returns how many calls honest clients made, and how many of them were not admitted.
func (h *History) FalseDenials() (refused, calls int) {
	for _, c := range h.clients {
		for _, call := range c.calls {
			if c.honest && !call.audit && call.Op != Settle && call.Op != Reset {
				calls++
				if call.Outcome != Admitted {
					refused++
				}
			}
		}
	}
	return refused, calls
}
