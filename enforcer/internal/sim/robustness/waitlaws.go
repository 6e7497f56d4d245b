package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the clients and the laws of limits with a queue. Change it together with docs/guarantees.md.

const (
	// upTo is the longest wait of these limits.
	upTo = 3 * time.Second

	// These are their wait.requests. That of a capacity has room for the lines of all clients but the greedy ones, and that
	// of a Paired or Overrun limit for all.
	ownQueueLength, sharedQueueLength, longQueueLength = 20, 40, 400

	// patient is the client of a Paired limit that only a failure may deny. Its weight lets it wait twice within upTo, as it has
	// to after a change of the pool.
	patient, patientWeight = "paired-patient", 4

	// answerTime is how long a decision may take beside the wait.
	answerTime = 100 * time.Millisecond

	// refillTime is how long slots may be free while a request waits. The owner keeps a slot for 250 ms if it has called a
	// request of a node that does not answer.
	refillTime = 400 * time.Millisecond
)

// addQueues gives some limits of a seed a queue. It has its own random numbers, so the seed keeps its other limits and faults.
func addQueues(s *Script) {
	const stream = 0x717565756573
	r := rand.New(rand.NewPCG(s.Seed, stream))
	for i := range s.Limits {
		l := &s.Limits[i]
		l.Wait = (l.hasSlots() || l.Kind == Rate && l.Algorithm == policy.TokenBucket) && r.IntN(2) == 0
	}
}

// addSharedQueues gives half of the shared rates a queue. Half of the seeds with a shared queue get a Paired limit.
func addSharedQueues(s *Script) {
	const stream = 0x736861726564
	r := rand.New(rand.NewPCG(s.Seed, stream))
	for i := range s.Limits {
		if l := &s.Limits[i]; l.Kind == FairRate && r.IntN(2) == 0 {
			l.Wait = true
			l.OnUnreachable = pick(r, "", "Deny", "Admit")
			l.Pace = 0
		}
	}
	if slices.ContainsFunc(s.Limits, Limit.isSharedQueue) && r.IntN(2) == 0 {
		own := pick(r, Limit{Kind: Slots}, Limit{Kind: Rate, Sharing: "Exact", Algorithm: policy.TokenBucket})
		own.Wait = true
		own.Paired = true
		s.Limits = append(s.Limits, own)
	}
}

func (l Limit) isSharedQueue() bool { return l.isFair() && l.Wait }

func (l Limit) queueLength() int64 {
	switch {
	case l.Paired, l.Overrun:
		return longQueueLength
	case l.isFair():
		return sharedQueueLength
	}
	return ownQueueLength
}

// waitingClients returns the clients of a capacity with a queue.
func waitingClients(l Limit) map[string]behaviour {
	const ms = time.Millisecond
	honest := behaviour{honest: true, every: 300 * ms, begins: time.Second}
	if !l.hasSlots() { // only a reservation can be limited to some at a time
		all := map[string]behaviour{
			"greedy": {every: 10 * ms}, "impatient": {every: 20 * ms, impatient: true}, "honest": honest,
			"visitors": {every: 10 * ms, parallel: 8, keeps: 10 * ms, visits: true},
		}
		for name, b := range all {
			if l.Usage { // a check would cost nothing
				b.parallel = cmp.Or(b.parallel, sharedQueueLength+20)
				all[name] = b
			}
		}
		return all
	}
	honest.parallel = 1
	honest.keeps = 100 * ms
	return map[string]behaviour{
		"greedy": {every: 10 * ms, parallel: sharedQueueLength + 20, keeps: 150 * ms}, "slow": {every: 10 * ms, parallel: 4, keeps: 600 * ms},
		"impatient": {every: 10 * ms, parallel: 4, keeps: 150 * ms, impatient: true}, "honest": honest,
		"visitors": {every: 10 * ms, parallel: 8, keeps: 50 * ms, visits: true},
	}
}

// pairedClients returns the clients that wait at two limits. One of them has more requests than its own slots, and yet
// none may be denied: each gets its turn in time at both limits.
func pairedClients(s *Script) (all []*client) {
	const ms = time.Millisecond
	shared := slices.IndexFunc(s.Limits, Limit.isSharedQueue)
	for own, l := range s.Limits {
		if l.Paired && shared >= 0 {
			limits := []int{shared, own}
			all = append(all,
				&client{name: "paired-greedy", limits: limits, behaviour: behaviour{every: 10 * ms, parallel: 4 * slots, keeps: 50 * ms}},
				&client{name: patient, limits: limits, behaviour: behaviour{honest: true, every: 10 * ms, parallel: slots + 1, keeps: 20 * ms}})
		}
	}
	for _, c := range all {
		c.node = -1
	}
	return all
}

// maxWaitOf returns the wait that a client declares. One with Envoy's short deadline declares none.
func (s *Script) maxWaitOf(c *client) time.Duration {
	switch {
	case c.deadline > 0 || !slices.ContainsFunc(c.limits, func(i int) bool { return s.Limits[i].Wait }):
		return 0
	case c.impatient:
		return 100 * time.Millisecond
	}
	return time.Minute
}

// checkWaits looks for a call that took longer than its limit and its client allow.
func (h *History) checkWaits(c *client) []Violation {
	const handOverWait = time.Second
	for _, call := range c.calls {
		switch bound := min(call.Wait, upTo) + answerTime; {
		case call.Wait == 0 || call.Outcome == NoAnswer || call.length() <= bound:
		case h.excuses(waitedAtPaused, h.wasPaused(call)):
		case h.excuses(waitedInHandOver, call.length() <= bound+handOverWait && h.anyEvent(call.Interval, (*Event).movesOwners)):
		case !h.stallsExplainDelay(InTime, call, call.Interval, bound):
			return []Violation{{Law: InTime, Limit: h.Script.Limits[c.limits[0]], Detail: call.describe()}}
		}
	}
	return nil
}

// wasPaused reports whether the script has paused the node of a call during it.
func (h *History) wasPaused(c *Call) bool {
	return h.anyEvent(c.Interval, func(e *Event) bool {
		return e.Kind == Pause && e.affects(c.Node) && e.widen(0, answerTime).overlaps(c.Interval)
	})
}

// checkIdleSlots looks for a stretch of time in which one request waited, and in which the slots were never all in use.
func (a *account) checkIdleSlots() string {
	if !a.Wait {
		return ""
	}
	shortages := a.shortages()
	for _, c := range a.calls { // one with several limits may wait for another
		if c.Op != Reserve || c.Wait == 0 || len(c.Limits) > 1 || c.Outcome == NoAnswer || c.Outcome == Unavailable {
			continue
		}
		for _, s := range shortages {
			idle := s.intersect(c.Interval)
			if idle.length() <= refillTime {
				continue
			}
			if allowed := a.allowedIdle(idle); idle.length() > allowed && !a.stallsExplainDelay(Yield, c, idle, allowed) {
				return fmt.Sprintf("had a free slot from %v to %v, while client %s waited at node %d", idle.From, idle.To, c.Client, c.Node)
			}
		}
	}
	return ""
}

// allowedIdle returns how much of an interval slots may stay free.
func (a *account) allowedIdle(in Interval) time.Duration {
	allowed := refillTime
	for _, e := range a.Events {
		hasMinority := e.Kind == Split || e.Kind == Pause || 2*e.Fewest <= e.Before
		switch {
		case !e.effect().overlaps(in):
		case a.excuses(idleWithoutOwner, e.hidesNodes() && hasMinority):
			allowed += e.effect().intersect(in).length()
		case a.excuses(idleInTakeover, e.movesOwners()):
			allowed = max(allowed, refillTime+takeover)
		}
	}
	return allowed
}

// shortages returns the times in which clients had fewer slots than the pool could grant.
func (a *account) shortages() []Interval {
	type change struct {
		at time.Duration
		by float64
	}
	var changes []change
	for _, c := range a.calls {
		switch {
		case c.Op == Reserve && c.Outcome == Admitted:
			changes = append(changes, change{c.To, 1})
		case c.Op == Settle && (c.Outcome == Admitted || c.Outcome == Unknown):
			changes = append(changes, change{a.latestReturn(c), -1})
		}
	}
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Compare(a.at, b.at) })
	all := []Interval{always}
	inUse := 0.0
	leaked := a.leaked(forever) + a.mayStayFree()
	for _, c := range changes {
		inUse += c.by
		isShort := inUse < a.leastSizeIn(Interval{c.at, c.at})-leaked
		switch last := &all[len(all)-1]; {
		case isShort && last.To != forever:
			all = append(all, Interval{c.at, forever})
		case !isShort && last.To == forever:
			last.To = c.at
		}
	}
	return all
}

// unusedAtCrashes returns how many slots no client was using when nodes crashed. A request that waits has no slot, so
// these are all that the many calls without an answer can have taken with them.
func (a *account) unusedAtCrashes() (n float64) {
	uses := a.slotUses()
	for _, e := range a.Events {
		if !e.crashes() {
			continue
		}
		n += a.sizeAt(e.From)
		for _, u := range uses {
			if u.From < e.From-unreplicated && u.To > e.From+unreplicated && !a.mayBeLost(u.reserve, e.From-2*unreplicated) {
				n--
			}
		}
	}
	return max(0, n)
}
