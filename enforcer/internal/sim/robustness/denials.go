package robustness

import (
	"fmt"
	"slices"
	"time"
)

// This file has the law that no client within its limit is denied. Change it together with docs/guarantees.md.

// splitDenials is for how long a split may make a short Gossip limit deny a client within its limit.
const splitDenials = 2 * time.Second

// checkDenials looks for denials of a client within its limits.
func (h *History) checkDenials(c *client) []Violation {
	var denied []*Call
	for _, call := range c.calls {
		if c.honest && call.Outcome == Denied && !call.audit && !h.mayBeDenied(call) {
			denied = append(denied, call)
		}
	}
	return h.refusals(Denial, c, denied, h.withoutSplits)
}

// refusals returns the violation for the refused calls of a client, unless events and stalls explain them all. withoutEvents
// removes the calls that are excused only if there are few of them.
func (h *History) refusals(law Law, c *client, refused []*Call, withoutEvents func(*client, []*Call) []*Call) []Violation {
	refused = withoutEvents(c, refused)
	refused = slices.DeleteFunc(refused, func(call *Call) bool { return h.stallsExplainRefusal(law, call) })
	refused = withoutEvents(c, refused) // the rest may now be few enough
	if len(refused) == 0 {
		return nil
	}
	detail := fmt.Sprintf("%s; %d such calls until %v", refused[0].describe(), len(refused), refused[len(refused)-1].To)
	return []Violation{{law, h.Script.Limits[c.limits[0]], len(refused), detail}}
}

// mayBeDenied reports whether any limit of an honest client's call has an excuse to deny it.
func (h *History) mayBeDenied(c *Call) bool {
	return slices.ContainsFunc(c.Limits, func(position int) bool { return h.accountOf(position, c.client).mayDeny(c) })
}

func (a *account) mayDeny(c *Call) bool {
	if a.excuses(limitHalved, a.exceedsHalvedLimit(c)) {
		return true
	}
	if c.client.sendsBursts() {
		return !a.promisesBurst(c) || a.isAmongLastRequests(c)
	}
	if c.Wait > 0 && (a.hasSlots() || a.isSharedQueue() || a.Paired) {
		return a.mayMissTurn(c)
	}
	if (a.isShortGossip() || a.Kind == Rate && a.isExact()) && a.excuses(burstInPause, a.followsBurst(c)) {
		return true
	}
	if a.Kind == Always && a.isExact() { // its cost counts, so it cannot get the 503 of other calls without an owner
		return a.excuses(aboveShare, a.anyEvent(c.Interval, func(e *Event) bool { return e.isolates(c) }))
	}
	return a.excuses(nearLimit, a.Kind == Rate && c.client.paced && a.isNearLimit(c))
}

// mayMissTurn reports whether a request that may wait has an excuse for getting no turn.
func (a *account) mayMissTurn(c *Call) bool {
	if a.excuses(slotsCutOff, a.Limit.Usage && a.awaitsSettlement(c)) {
		return true
	}
	if c.length() < upTo { // the patient client is always at its limit, and does not wait for a bucket that cannot be checked
		return c.Client == patient && (a.excuses(queueWasFull, a.isQueueFullAfterCrash(c)) || a.excuses(waitedForOwner, a.mayLackOwner(c)))
	}
	return a.excuses(waitedForOwner, a.mayLackOwner(c)) ||
		a.excuses(slotsCutOff, a.hasSlots() && a.anyEvent(c.Interval, a.cutsOffSlots)) ||
		a.excuses(allSlotsLeaked, a.mayHaveLeakedAll(c))
}

// awaitsSettlement reports whether a settlement of the call's client could not reach the owner meanwhile, or up to one wait
// earlier. Its estimate then counts in the order of the queue, and the client's requests pile up behind it.
// When a split ends, the nodes briefly disagree on the owner, so even a confirmed settlement can miss the queue.
func (a *account) awaitsSettlement(c *Call) bool {
	return slices.ContainsFunc(c.client.calls, func(settle *Call) bool {
		if settle.Op != Settle || !settle.overlaps(c.widen(upTo, 0)) {
			return false
		}
		return settle.Outcome == Unavailable || a.anyEvent(settle.Interval, func(e *Event) bool {
			return e.Kind == Split && settle.overlaps(Interval{e.To, e.To + unreplicated})
		})
	})
}

// cutsOffSlots reports whether an event is a split whose smaller side may have been given slots that it cannot return.
func (a *account) cutsOffSlots(e *Event) bool {
	return e.Kind == Split && slices.ContainsFunc(a.calls, func(c *Call) bool { return e.affects(c.Node) && e.replacesOwner(c) })
}

// exceedsHalvedLimit reports whether a client that is within the script's limit asks for more than the halved one allows.
func (a *account) exceedsHalvedLimit(c *Call) bool {
	switch size := float64(a.size()); {
	case a.isLong() && !a.hasOwnNumber():
		reserved := float64(c.client.parallel * c.client.estimate)
		least := a.leastSizeIn(c.Interval)
		return least < size && a.sum(Interval{0, c.To}, isLoad)+reserved+float64(c.Cost)+a.uncertain() > least
	case a.Kind == FairRate && a.Wait: // its honest clients ask for nearly all of their shares
		return a.leastSizeIn(c.widen(upTo, 0)) < size
	case c.client.sendsBursts():
		return a.leastSizeIn(c.widen(2*a.period(), 0)) < size
	case c.client.paced:
		return a.leastSizeIn(c.widen(contendedTime, 0)) < size*float64(a.Pace)/100
	}
	return false
}

// isQueueFullAfterCrash reports whether the queue was full when a call was denied, with the requests of a node that had just
// crashed. They keep their places until one of them fails to take its turn, while their clients already send new ones.
func (a *account) isQueueFullAfterCrash(c *Call) bool {
	var waiting, crashed int64
	for _, other := range a.calls {
		switch {
		case other == c || other.Wait == 0 || other.From > c.To:
		case other.To >= c.To-clockError:
			waiting++
		case other.Outcome == NoAnswer && other.To >= c.To-refillTime:
			crashed++
		}
	}
	return crashed > 0 && waiting+crashed >= a.queueLength()
}

func (l Limit) isShortGossip() bool { return l.isRate() && l.Sharing == "" && !l.isExact() }

// leavesMinority reports whether an event leaves some enforcers in a minority. To those that return first after a restart, the
// missing ones look like the other side of a split.
func (e *Event) leavesMinority() bool {
	half := e.Before / 2
	return e.Kind == Split && len(e.Nodes) <= half || e.Kind == Restart && half*e.Gap > int(prediction.Milliseconds())
}

// withoutSplits returns the denied calls of a client that no split explains.
func (h *History) withoutSplits(c *client, denied []*Call) []*Call {
	if !slices.ContainsFunc(c.limits, func(i int) bool { return h.Script.Limits[i].isShortGossip() }) {
		return denied
	}
	for _, e := range h.Events {
		if !e.leavesMinority() {
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(denied), func(call *Call) bool { return e.effect().overlaps(call.Interval) })
		calls := len(denied) - len(rest)
		if h.excuses(splitRepaid, calls > 0 && time.Duration(calls)*c.every <= splitDenials) {
			denied = rest
		}
	}
	return denied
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
