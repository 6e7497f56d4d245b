package robustness

import (
	"slices"
	"time"
)

// This file has the times of docs/guarantees.md, and its bounds for rates in rarer events.
// Change them together.

const (
	// aftermath is how long the effects of an event last after the fault has ended: membership looks
	// for missing nodes every 2.5 s, and then counters return to their owners.
	aftermath = 5 * time.Second

	// unreplicated is how long a decision may be known to one node only.
	unreplicated = 100 * time.Millisecond

	// onset is how long a fault takes to begin, and the answers that were sent before it to arrive.
	onset = 20 * time.Millisecond

	// fencing is how long an owner that is cut off goes on granting.
	fencing = 500 * time.Millisecond

	// unsent is the same for a long Gossip limit.
	unsent = 500 * time.Millisecond

	// stored is how long a decision may be missing on the volume, or in a database that is reachable.
	stored = time.Second

	// unstoredHold is how long a hold must be open before it goes to the storage.
	unstoredHold = 400 * time.Millisecond

	// volumeWait is how long a pool waits for its volumes after all enforcers have stopped.
	volumeWait = 30 * time.Second

	// policyDelay is how long enforcers may have different policies. They read their files once a second.
	policyDelay = 1100 * time.Millisecond

	// prediction is how long Gossip predicts the usage of a node that it does not hear.
	prediction = 10 * time.Second
)

// planned reports whether the event is one that Kubernetes announces.
func (e *Event) planned() bool { return e.Kind == Rollout || e.Kind == Scale || e.changesPolicy() }

func (f *Fault) changesPolicy() bool {
	return f.Kind == Policy || f.Kind == Halve || f.Kind == Overrides
}

// affects reports whether the event has crashed, paused or cut off a node.
func (e *Event) affects(node int) bool { return slices.Contains(e.Nodes, node) }

// start returns the first instant of the event.
func (e *Event) start() Interval { return Interval{e.From, e.From} }

// crashes reports whether the nodes of the event lose their memory.
func (e *Event) crashes() bool { return e.Kind == Kill || e.Kind == KillGuests || e.Kind == Restart }

// endsNodes reports whether any process ends in the event.
func (e *Event) endsNodes() bool { return e.crashes() || e.Kind == Rollout || e.Fewest < e.Before }

// stopsAll reports whether no enforcer ran at some time.
func (e *Event) stopsAll() bool { return e.Fewest == 0 }

// losesBoth reports whether a counter may lose its owner and its backup at once.
func (e *Event) losesBoth() bool {
	return e.stopsAll() || (e.Kind == Kill || e.Kind == Split) && len(e.Nodes) > 1
}

// missesDatabase reports whether the pool may lack counts that it cannot read from the database during the event.
func (e *Event) missesDatabase() bool { return e.Outage != "" && e.losesBoth() && e.Kind != Split }

// unstored returns the interval whose decisions are lost if the event happens during an outage of the database. It
// includes the time in which the pool runs without its stored counts: enforcers that all start during an outage
// have another hash seed, and drop their counts when they take the stored one.
func (e *Event) unstored() Interval {
	if e.Outage == RestoreDatabase {
		return Interval{0, e.To + unreplicated}
	}
	return Interval{e.outage.From, e.To}.widen(stored, unreplicated)
}

// lastSecond returns the interval whose decisions the storage may lack after a crash.
func (e *Event) lastSecond() Interval { return e.start().widen(stored, unreplicated) }

// effect returns the time in which the event may affect decisions.
func (e *Event) effect() Interval { return e.widen(unreplicated, aftermath) }

// anyEvent reports whether one of the events that may affect an interval meets a condition.
func (h *History) anyEvent(in Interval, condition func(*Event) bool) bool {
	for i := range h.Events {
		if e := &h.Events[i]; e.effect().overlaps(in) && condition(e) {
			return true
		}
	}
	return false
}

// account is the usage of one limit by one client, or by all clients of a capacity.
type account struct {
	*History
	Limit
	position int // of the limit
	clients  []*client
	calls    []*Call

	quotas []*account // of the periods, in the account of credits

	movedAway []*Call // these calls had their holds in this account, but the other payer has their costs

	// These are for scripts with milestones.
	optional map[*Call]int // admitted tokens that the pool need not count
	previous *account      // of the period before this one, or nil
	hasEnded bool          // the period was over before the audit

	// lastInPause has the tokens that a paused Exact quota has admitted while other nodes may have held all that was left.
	lastInPause float64

	// crowdedOutInPause has those that a paused budget has admitted while estimates beyond a split may have filled it.
	crowdedOutInPause float64
}

// tokens returns what a limit with tokens must count for a call.
func (a *account) tokens(c *Call) int { return a.admittedTokens(c) - a.optional[c] }

// admittedTokens returns what a call has used, if the client got an answer.
func (a *account) admittedTokens(c *Call) int {
	switch {
	case a.Kind == Always && !c.audit:
		if c.Outcome == NoAnswer {
			return 0
		}
		return c.Cost
	case c.Outcome != Admitted:
		return 0
	case a.Kind == Priced && !c.audit && c.client.quits != stays:
		if c.Op == Reserve {
			return estimated
		}
		return 0
	case !c.audit && c.client != nil && c.client.estimate > 0:
		if c.Op != Settle || c.repeats {
			return 0
		}
	case c.Op == Settle:
		return 0
	}
	return c.Cost
}

// sum returns the tokens of the calls that ended in an interval, and for which keep is nil or returns true.
func (a *account) sum(in Interval, keep func(*Call) bool) (tokens float64) {
	for _, c := range a.calls {
		if in.contains(c.To) && (keep == nil || keep(c)) {
			tokens += float64(a.tokens(c))
		}
	}
	return tokens
}

// nodesIn returns the highest number of enforcers and guests that shared the limits in an interval.
func (h *History) nodesIn(in Interval) float64 {
	n := h.Script.Enforcers
	for i := range h.Events {
		switch e := &h.Events[i]; {
		case e.From > in.To:
		case e.Kind == Scale && e.To < in.From:
			n = e.Count
		case e.Kind == Scale:
			n = max(n, e.Count)
		case e.Kind == Rollout && e.Fewest == e.Before && e.overlaps(in): // each new enforcer starts before an old one stops
			n = max(n, e.Before+1)
		}
	}
	return float64(n + h.Script.Guests)
}

// forgottenByGossip returns how many tokens a Gossip rate may no longer count after it has lost contact with one enforcer.
func (a *account) forgottenByGossip(e *Event) float64 {
	size := a.sizeIn(e.effect())
	if a.PerMinute == 0 {
		return size
	}
	oneSide := a.sum(e.effect(), func(c *Call) bool { return !e.crashes() && e.affects(c.Node) })
	if e.Kind == Split && 2*len(e.Nodes) == e.Before { // of two equal sides, it may be either
		oneSide = max(oneSide, a.sum(e.effect(), nil)-oneSide)
	}
	return size*pausedLoss + oneSide
}

// rareRateExcess is excess for a rate and an event that the first table lacks.
func (a *account) rareRateExcess(e *Event) float64 {
	size := a.sizeIn(e.effect())
	switch {
	case e.stopsAll() && a.Script.Storage && a.PerMinute > 0 && !e.damagesVolume() && a.Script.Guests == 0:
		return a.tolerates(unstoredUsage, a.sum(e.widen(stored, 0), nil))
	case e.losesBoth():
		return a.tolerates(lostBothCopies, min(size, a.sum(Interval{0, e.effect().To}, nil))+a.sum(e.effect(), nil))
	case e.Kind == Pause && a.isExact():
		return a.tolerates(enforcerPaused, a.exactExcess(e, oneCrash))
	case e.Kind == Pause:
		return a.tolerates(enforcerPaused, a.gossipRateExcess(e, oneCrash))
	case e.Kind == KillGuests && a.isExact():
		return a.tolerates(guestCrashed, a.lastMoment(e))
	case e.Kind == KillGuests:
		return a.tolerates(guestCrashed, size/10*float64(len(e.Nodes)))
	case e.Kind == Overrides && a.Kind == Rate && a.isExact(): // each node but the owner may have an unreported request
		return a.tolerates(recordsChanged, max(1, a.nodesIn(e.effect())-1)*a.clients[0].highestCost())
	case a.isExact():
		return 0
	case e.Kind == Overrides && a.Kind == Rate:
		return a.tolerates(recordsChanged, a.whilePoliciesDiffer(e))
	case e.Kind == Link && a.PerMinute > 0:
		return a.tolerates(linkBroke, a.sum(e.start().widen(0, 2*time.Second), nil))
	case e.Kind == Link:
		return a.tolerates(linkBroke, a.refill(e, 2*time.Second))
	}
	return 0
}

// localExcess is excess for a Local rate. Each new process has a full counter.
func (a *account) localExcess(e *Event) float64 {
	if !e.endsNodes() {
		return 0
	}
	return a.tolerates(localCountEnded, a.sizeIn(e.effect())*a.nodesIn(e.Interval))
}

// total adds up a bound over the events that may affect an interval.
func (a *account) total(in Interval, bound func(*Event) float64) (sum float64) {
	for i := range a.Events {
		if e := &a.Events[i]; e.effect().overlaps(in) {
			sum += bound(e)
		}
	}
	return sum
}

// heartbeats returns how many frames a second an idle pool may send: one between any two nodes. The count of
// a short time may include one more round.
func (h *History) heartbeats() float64 { return 1.5 * float64(h.Nodes*(h.Nodes-1)) }

// fading returns how many more frames a second the pool may send after idleTime. The demand of a client with
// few requests fades slowly, and each node learns of that about once a second. The crowd has no such demand.
func (h *History) fading() float64 { return float64(len(h.clients) * (h.Nodes - 1)) }
