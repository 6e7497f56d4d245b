package robustness

import (
	"slices"
	"time"
)

// This file has the bounds of docs/guarantees.md. Change both together.

const (
	// aftermath is how long the effects of an event last after the fault has ended: membership looks
	// for missing nodes every 2.5 s, an attempt that began too early takes 2 s to fail, and then counters
	// return to their owners.
	aftermath = 5 * time.Second

	// unreplicated is how long a decision may be known to one node only.
	unreplicated = 100 * time.Millisecond

	// fencing is how long an owner that is cut off goes on granting.
	fencing = 500 * time.Millisecond

	// unsent is the same for a long Gossip limit.
	unsent = 500 * time.Millisecond

	// stored is how long a decision may be missing on the volume, or in a database that is reachable.
	stored = time.Second

	// policyDelay is how long enforcers may have different policies. They read their files once a second.
	policyDelay = 1100 * time.Millisecond

	// prediction is how long Gossip predicts the usage of a node that it does not hear.
	prediction = 10 * time.Second
)

// planned reports whether the event is one that Kubernetes announces.
func (e *Event) planned() bool { return e.Kind == Rollout || e.Kind == Scale || e.changesPolicy() }

func (e *Event) changesPolicy() bool { return e.Kind == Policy || e.Kind == Overrides }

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
func (e *Event) lastSecond() Interval { return Interval{e.From, e.From}.widen(stored, unreplicated) }

// effect returns the time in which the event may affect decisions.
func (e *Event) effect() Interval { return e.widen(unreplicated, aftermath) }

// hidesOwner reports whether calls with a deadline, or with none, may not reach an owner because of the event. A call with a
// short deadline cannot wait for a hand-over.
func (e *Event) hidesOwner(deadline time.Duration) bool {
	return e.Kind != KillGuests && !e.changesPolicy() && (!e.planned() || e.stopsAll() || deadline > 0)
}

// account is the usage of one limit by one client, or by all clients of a capacity.
type account struct {
	*History
	Limit
	position int // of the limit
	clients  []*client
	calls    []*Call
}

// tokens returns what a call has used of a limit with tokens, if the client got an answer.
func (a *account) tokens(c *Call) int {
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
			return 1 // the lowest estimate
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

// sizeAt returns the tokens or slots of the limit at a time. For a client with its own number, it is the highest one so far.
func (a *account) sizeAt(t time.Duration) float64 {
	if a.hasOwnNumber() {
		return float64(a.highestNumber(t))
	}
	if slices.ContainsFunc(a.Events, func(e Event) bool { return e.Kind == Policy && e.From <= t }) {
		return 2 * float64(a.size())
	}
	return float64(a.size())
}

// maxNodes returns the highest number of nodes that shared the limits.
func (h *History) maxNodes() float64 {
	n := h.Script.Enforcers
	for _, e := range h.Events {
		if e.Kind == Scale {
			n = max(n, e.Count)
		}
	}
	return float64(n + 1 + h.Script.Guests) // a rollout may add one
}

// tolerance returns by how much Gossip may miss a limit without any fault.
func (a *account) tolerance() float64 {
	switch {
	case a.isExact() && a.Kind != Always:
		return 0
	case a.isLong():
		return 2 * 5 // two calls of a burst
	case a.Kind == FairRate:
		return 0
	}
	if a.clients[0].mixesCosts {
		return a.maxNodes() * maxMixedCost
	}
	return a.maxNodes()
}

// forgotten returns how many of the tokens that were admitted before or during an event the pool may no
// longer count afterwards.
func (a *account) forgotten(e *Event) float64 {
	size := a.sizeAt(e.To)
	before := Interval{0, e.effect().To}
	switch {
	case a.isLong():
		return a.unrecorded(e)
	case e.stopsAll() && a.Script.Storage && a.PerMinute > 0 && e.Volume == "" && a.Script.Guests == 0:
		return a.sum(e.widen(stored, 0), nil)
	case e.losesBoth():
		return min(size, a.sum(before, nil)) + a.sum(e.effect(), nil)
	case e.planned() || e.Kind == Link:
		return 0
	case a.isExact():
		return a.unreplicated(e)
	case a.PerMinute == 0:
		return size
	case e.Kind == KillGuests:
		return size/10 + a.unreplicated(e)
	}
	apart := func(c *Call) bool { return !e.crashes() && slices.Contains(e.Nodes, c.Node) }
	oneSide := a.sum(e.effect(), apart)
	if e.Kind == Split && 2*len(e.Nodes) == e.Before { // of two equal sides, it may be either
		oneSide = max(oneSide, a.sum(e.effect(), nil)-oneSide)
	}
	return size/10 + size/8 + oneSide + a.unreplicated(e)
}

// unreplicated returns the tokens that the nodes of an event may not have passed on.
func (a *account) unreplicated(e *Event) float64 {
	tokens := a.sum(Interval{e.From, e.From}.widen(unreplicated, unreplicated), nil)
	onNodes := func(c *Call) bool { return slices.Contains(e.Nodes, c.Node) }
	if e.crashes() { // they may have decided without an owner
		return tokens
	}
	if i := slices.IndexFunc(a.calls, func(c *Call) bool { return c.To > e.From && onNodes(c) && a.tokens(c) > 0 }); i >= 0 && e.Kind == Split {
		tokens += a.sum(Interval{a.calls[i].To, a.calls[i].To + fencing}, onNodes)
	}
	return tokens
}

// excess returns how many tokens a limit may admit beyond its size because of an event.
func (a *account) excess(e *Event) float64 {
	size := a.sizeAt(e.To)
	lasts := e.effect().seconds()
	refill := size / a.period().Seconds()
	switch {
	case a.Sharing == "Local":
		return size * a.maxNodes()
	case a.isLong():
		return a.unrecorded(e) + a.unseen(e)
	case a.isExact():
		return a.forgotten(e) + a.withoutOwner(e, size, refill*lasts)
	case e.Kind == Policy:
		return 0
	case e.Kind == Overrides: // until all nodes have the policy, some count with records and some without
		return a.sum(Interval{e.From, e.From + policyDelay}, nil)
	case e.planned() && !e.stopsAll():
		return refill / 2
	case e.Kind == Link && a.PerMinute > 0:
		return a.sum(Interval{e.From, e.From + 2*time.Second}, nil)
	case e.Kind == Link:
		return 2 * refill
	case e.Kind == Split || e.stopsAll(): // each side may admit the limit
		return a.forgotten(e) + refill*lasts*float64(1+a.Script.Guests)
	}
	return a.forgotten(e) + 2*refill
}

// withoutOwner returns what the nodes may admit by onUnreachable during an event, with so much refill in it.
func (a *account) withoutOwner(e *Event, size, refill float64) float64 {
	switch {
	case !slices.ContainsFunc(a.clients, func(c *client) bool { return e.hidesOwner(c.deadline) }) || a.onUnreachable() == "Deny":
		return 0
	case a.onUnreachable() == "Admit":
		return a.sum(e.effect(), nil)
	case a.isLong(): // 1 % of the quota, or one request at each node
		return size/100 + a.maxNodes()
	}
	return size + refill
}

// overcharge returns how many tokens Gossip may have predicted because of an event, although no client used them.
func (a *account) overcharge(e *Event) float64 {
	if a.isExact() || e.planned() && e.Kind != Overrides {
		return 0
	}
	peak := 0.0 // tokens in the busiest second
	for t := e.From - time.Second; t < e.effect().To; t += time.Second / 2 {
		peak = max(peak, a.sum(Interval{t, t + time.Second}, nil))
	}
	if e.Kind == Overrides { // nodes with the old policy predict the usage of those with records
		return peak * policyDelay.Seconds()
	}
	return peak * prediction.Seconds()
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
