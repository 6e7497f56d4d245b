package robustness

import (
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// This file has the law that the pool decides every call. Change it together with docs/guarantees.md.

// takeover is the time in which a pool replaces an owner that does not answer.
const takeover = 2 * time.Second

// checkAnswers looks for calls of a client that got no answer, or were told that their limit could not be checked.
func (h *History) checkAnswers(c *client) []Violation {
	var undecided []*Call
	for _, call := range c.calls {
		switch {
		case call.Outcome == NoAnswer && !h.mayGetNoAnswer(call), call.Outcome == Unavailable && !h.mayBeUnavailable(call):
			undecided = append(undecided, call)
		}
	}
	return h.refusals(Answered, c, undecided, h.withoutTimeouts)
}

func (h *History) mayGetNoAnswer(c *Call) bool {
	crashed := func(e *Event) bool {
		return e.crashes() && e.affects(c.Node) && e.start().widen(0, onset).overlaps(c.Interval)
	}
	return h.excuses(nodeCrashed, h.anyEvent(c.Interval, crashed)) || h.excuses(callTimedOut, h.wasPaused(c) && c.timedOut())
}

// timedOut reports whether the client has stopped waiting for an answer.
func (c *Call) timedOut() bool { return c.waitedOut() || c.length() >= CallTimeout }

func (h *History) mayBeUnavailable(c *Call) bool {
	if h.excuses(nodeDrained, c.drained) {
		return true
	}
	if !h.needsOwner(c) {
		return false
	}
	return h.excuses(ownerReplaced, h.anyEvent(c.Interval, func(e *Event) bool { return e.replacesOwner(c) })) ||
		h.excuses(nodeInMinority, h.anyEvent(c.Interval, func(e *Event) bool { return e.isolates(c) })) ||
		h.excuses(framesLost, c.followsLostFrames()) ||
		h.excuses(secondOwnerLate, h.mayMissSecondOwner(c)) ||
		h.mayMissHold(c)
}

// mayMissHold reports whether a call is a settlement whose hold the pool may be unable to find for the moment.
func (h *History) mayMissHold(c *Call) bool {
	const guestsReturn = 2500 * time.Millisecond // the pool waits so long for further guests
	if c.Op != Settle {
		return false
	}
	isLost := h.anyEvent(Interval{c.releases.From, c.To}, (*Event).losesBoth)
	hasTypo := h.accountOf(c.Limits[0], c.client).losesRecordsInTypo() && h.mayBeIn(Typo, c.widen(aftermath, 0))
	return h.excuses(holdMoved, hasTypo || h.anyEvent(c.Interval, func(e *Event) bool { return e.Kind == Overrides })) ||
		h.excuses(holdOutOfReach, h.mayLackOwner(c.releases) && h.anyEvent(c.Interval, (*Event).hidesNodes)) ||
		h.excuses(lostHoldSought, isLost && h.anyEvent(c.widen(guestsReturn, 0), (*Event).movesOwners))
}

// needsOwner reports whether a call may have to wait for another node. A check of Gossip limits never does.
func (h *History) needsOwner(c *Call) bool {
	return c.Op != Check || slices.ContainsFunc(c.Limits, func(i int) bool { return h.Script.Limits[i].isExact() })
}

// withoutTimeouts returns the undecided calls of a client that its short deadline does not explain. A hand-over can take
// longer than that, and so can a real process that has to wait for a core.
func (h *History) withoutTimeouts(c *client, undecided []*Call) []*Call {
	for _, e := range h.Events {
		missed := func(call *Call) bool { return h.needsOwner(call) && (e.outlasts(call) || h.overloads(&e, call)) }
		rest := slices.DeleteFunc(slices.Clone(undecided), missed)
		calls := len(undecided) - len(rest)
		if h.excuses(handOverLasted, calls > 0 && time.Duration(calls-1)*c.shortestGap() < e.handOverTime()) {
			undecided = rest
		}
	}
	rest := slices.DeleteFunc(slices.Clone(undecided), func(call *Call) bool { return call.Outcome == NoAnswer && call.waitedOut() })
	if missed := len(undecided) - len(rest); h.excuses(deadlineMissed, missed > 0 && missed <= 1+len(c.calls)/100) {
		return rest
	}
	return undecided
}

// hidesNodes reports whether enforcers are out of reach without a hand-over.
func (e *Event) hidesNodes() bool {
	enforcersFail := !e.planned() && e.Kind != KillGuests
	return enforcersFail || e.stopsAll()
}

// replacesOwner reports whether a call came before another enforcer could take over from an owner that the event has hit.
func (e *Event) replacesOwner(c *Call) bool {
	return e.hidesNodes() && e.start().widen(0, takeover).overlaps(c.Interval)
}

// isolates reports whether the event may have left the node of a call in a minority.
func (e *Event) isolates(c *Call) bool {
	apart := e.affects(c.Node) || 2*len(e.Nodes) >= e.Before
	cutOff := (e.Kind == Split || e.Kind == Pause) && apart
	return e.hidesNodes() && (cutOff || 2*e.Fewest <= e.Before || e.AwaitsVolume) && e.effect().overlaps(c.Interval)
}

// outlasts reports whether a hand-over of the event may have taken longer than the deadline of a call.
func (e *Event) outlasts(c *Call) bool {
	return e.movesOwners() && e.effect().overlaps(c.Interval) && len(c.timeouts) > 0
}

// overloads reports whether an event may have kept a slowed pool too busy to answer a call in time. A hand-over sends the crowd's
// records and holds, and the edit of a quota sends its records.
func (h *History) overloads(e *Event, c *Call) bool {
	const longestWait = time.Second // of a call without a deadline
	hasNoTime := c.Deadline > 0 || c.length() >= longestWait
	return h.Script.Slowdown > 1 && e.Kind != KillGuests && hasNoTime && e.effect().overlaps(c.Interval)
}

func (e *Event) movesOwners() bool { return e.Kind != KillGuests && !e.changesPolicy() }

// mayKeepFromOwner reports whether a call may have been decided without the owner because of the event.
func (e *Event) mayKeepFromOwner(c *Call) bool {
	return e.replacesOwner(c) || e.isolates(c) || e.outlasts(c)
}

// mayLackOwner reports whether any event may have kept a call from the owner.
func (h *History) mayLackOwner(c *Call) bool {
	return h.anyEvent(c.Interval, func(e *Event) bool { return e.mayKeepFromOwner(c) })
}

// handOverTime returns how long the hand-overs of the event may take together.
func (e *Event) handOverTime() time.Duration {
	if e.Kind == Rollout {
		return takeover * time.Duration(e.Before)
	}
	return takeover
}

// waitedOut reports whether a call has waited for as long as its deadline allows.
func (c *Call) waitedOut() bool { return c.Deadline > 0 && c.length() >= c.Deadline*3/4 }

// findTimeouts sets Call.timeouts. After a timeout at an Exact counter, its node decides alone until the owner has answered.
func (a *account) findTimeouts() {
	for i, timeout := range a.calls {
		if !timeout.waitedOut() {
			continue
		}
		for _, c := range a.calls[i:] {
			if c.From > timeout.To+fencing {
				break
			}
			if c == timeout || (a.isExact() && c.Node == timeout.Node && c.To >= timeout.To) {
				c.timeouts = append(c.timeouts, timeout)
			}
		}
	}
}

// mayMissSecondOwner reports whether one lost frame explains a timeout, because the call waits for two owners in turn: for that of
// its quota and then that of its credits, or for the return of a slot and then for the owner of an Exact limit.
func (h *History) mayMissSecondOwner(c *Call) bool {
	has := func(is func(Limit) bool) bool {
		return slices.ContainsFunc(c.Limits, func(i int) bool { return is(h.Script.Limits[i]) })
	}
	waitsTwice := has(func(l Limit) bool { return l.Credits }) || c.Op == Reserve && has(Limit.hasSlots) && has(Limit.isExact)
	return waitsTwice && c.LostFrames > 0 && slices.Contains(c.timeouts, c)
}

// followsLostFrames reports whether the network may have lost both a question to the owner and its repetition.
func (c *Call) followsLostFrames() bool {
	lostBoth := func(timeout *Call) bool { return timeout.LostFrames >= 2 }
	hasNodeGivenUp := c.length() == lease.Patience.Duration()
	return hasNodeGivenUp && lostBoth(c) || slices.ContainsFunc(c.timeouts, lostBoth)
}
