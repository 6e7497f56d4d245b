package robustness

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// client sends calls to some limits. A client of a limit with slots, or of a Budget, reserves and settles.
type client struct {
	name   string
	limits []int
	behaviour

	routing  routing
	deadline time.Duration
	node     int // of its last call
	highest  int // level of its plans so far

	next  time.Duration // time of its next call
	sent  int
	open  int // calls without an answer, and reservations without a settlement
	calls []*Call
}

// behaviour is how a client uses its limits.
type behaviour struct {
	honest bool          // it stays within its limits
	begins time.Duration // after the start of the load
	every  time.Duration // between two calls; 0: it is idle after its burst
	burst  int           // calls at the beginning, one in each burstGap
	cost   int           // of each call in the burst; later calls cost 1
	again  time.Duration // after the start of the load; it repeats its burst then, unless this is 0

	paced      bool // it keeps its average rate exactly, and waits once for each token
	mixesCosts bool // its calls cost from 1 to maxMixedCost

	crowdsQuota bool // see crowdingClients

	slowUntil  time.Duration // after the start of the load; until then, it makes a call in each slowGap
	burstUntil time.Duration // after the start of the load; a burst that an outage has delayed ends then

	parallel  int           // reservations at a time; 0: it only checks
	estimate  int           // tokens that it reserves; 0: the real cost
	keeps     time.Duration // time from a reservation to its settlement
	timeout   time.Duration // of its reservations; 0: holdTimeout
	impatient bool          // it waits only briefly, if its limit has a queue
	visits    bool          // each request has a new key, so the client stands for a crowd
	further   int           // calls that it sends together with each request
	bursts    bursting
	quits     quitting
	adjusts   adjusting
	changes   changing
	saves     saving
}

const (
	burstGap = 50 * time.Millisecond
	slowGap  = 200 * time.Millisecond
	forever  = time.Hour

	maxMixedCost = 3

	// estimated is what the clients of a Budget reserve.
	estimated = 8

	// holdTimeout is the usual timeout of a reservation. It does not expire during a run.
	holdTimeout = 10 * time.Minute

	// envoyDeadline is the default timeout of Envoy's rate limit filter.
	envoyDeadline = 20 * time.Millisecond
)

// routing is how a load balancer selects the node for the next call of a client.
type routing uint8

const (
	random routing = iota
	roundRobin
	sticky // the same node, as long as it is ready
)

// behaviours returns the clients of a limit by name.
func behaviours(l Limit) map[string]behaviour {
	const ms = time.Millisecond
	newcomer := warmUp + 1500*ms // during the first fault
	if l.Overrun {
		return overrunClients(l)
	}
	if l.isSharedQueue() {
		return waitingClients(l)
	}
	switch l.Kind {
	case Rate:
		all := map[string]behaviour{"greedy": {every: 20 * ms}, "greedier": {every: 10 * ms}, "honest": {honest: true, every: max(500*ms, 10*l.period()/time.Duration(l.size()))}}
		if l.Large { // the nodes have long leases of it when the first fault begins
			all["sudden"] = behaviour{every: 3 * ms, slowUntil: newcomer}
		}
		return all
	case Banning:
		return offenders(newcomer)
	case Small:
		return visitors()
	case FairRate:
		return map[string]behaviour{
			"greedy": {every: 10 * ms}, "second": {every: 10 * ms, begins: 500 * ms}, "third": {every: 20 * ms, begins: time.Second},
			"honest": {honest: true, every: 500 * ms, begins: 1500 * ms}, "newcomer": {honest: true, every: 500 * ms, begins: newcomer},
		}
	case Slots:
		return map[string]behaviour{
			"greedy": {every: 30 * ms, parallel: 4 * slots, keeps: 400 * ms}, "honest": {honest: true, every: 200 * ms, parallel: 1, keeps: 100 * ms},
			"full": {every: 200 * ms, parallel: 4 * slots, keeps: forever}, "also-full": {every: 200 * ms, parallel: 4 * slots, keeps: forever},
		}
	case FairSlots:
		all := map[string]behaviour{starving: {every: time.Second, parallel: 1, keeps: 200 * ms, begins: time.Second}}
		for i := range slots {
			all[fmt.Sprint("busy-", i)] = behaviour{every: 10 * ms, parallel: 1, keeps: 300 * ms}
		}
		return all
	}
	all := map[string]behaviour{
		"small": {honest: true, burst: 6, cost: 2}, "large": {honest: true, burst: 16, cost: 5}, "also-large": {honest: true, burst: 16, cost: 5},
		"used-up": {burst: quota/5 + 2, cost: 5, every: 500 * ms}, "busy": {every: 100 * ms},
		"honest": {honest: true, every: time.Second}, "newcomer": {honest: true, every: time.Second, begins: newcomer},
	}
	maps.Copy(all, subscribers(l, newcomer))
	l.makeReserve(all)
	if l.Large {
		all["sudden"] = behaviour{every: 3 * ms, slowUntil: newcomer}
	}
	if l.Large && l.Kind == Quota {
		maps.Copy(all, savers())
	}
	if l.Kind == Priced {
		maps.Copy(all, quitters())
	}
	if l.settlesCosts() { // it settles after its holds have expired
		all["late"] = behaviour{honest: true, every: time.Second, parallel: 4, estimate: estimated, keeps: 1500 * ms, timeout: 500 * ms}
	}
	return all
}

// makeReserve lets clients reserve an estimate and settle their cost, if the limit is used that way.
func (l Limit) makeReserve(all map[string]behaviour) {
	if !l.settlesCosts() {
		return
	}
	for name, b := range all {
		b.parallel = 4
		b.keeps = 100 * time.Millisecond
		b.estimate = estimated
		all[name] = b
	}
}

// starving is the client of FairSlots that arrives when all slots are in use, and obeys Retry-After.
const starving = "patient"

// clientsOf returns the clients of each limit, and two that use several limits in each call.
func clientsOf(s *Script, r *rand.Rand) (all []*client) {
	var combined []int
	reserves := 0
	for i, l := range s.Limits {
		byName := behaviours(l)
		maps.Copy(byName, ordinaryClients(l))
		maps.Copy(byName, burstingClients(s, l))
		maps.Copy(byName, clientsOfYear(s, l))
		maps.Copy(byName, crowdingClients(l))
		if l.KeepsAbandoned {
			byName["abandoning"] = abandoner
		}
		if s.Database && l.IsBilled() {
			maps.Copy(byName, payers(l))
		}
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			all = append(all, &client{name: name, limits: []int{i}, behaviour: byName[name]})
		}
		if l.Kind == Rate && l.PerMinute != lowPerMinute || l.Kind == Quota && !l.Huge || l.Kind == Slots { // a call has one cost for all limits
			combined = append(combined, i)
		}
		if l.Kind == Slots {
			reserves = 1
		}
	}
	if len(combined) > 1 {
		all = append(all,
			&client{name: "combined-greedy", limits: combined, behaviour: behaviour{every: 30 * time.Millisecond, parallel: reserves * 2 * slots, keeps: 300 * time.Millisecond}},
			&client{name: "combined-honest", limits: combined, behaviour: behaviour{honest: true, every: time.Second, parallel: reserves, keeps: 100 * time.Millisecond}})
	}
	all = slices.DeleteFunc(all, func(c *client) bool { return s.OnlyPaced && (!c.paced || c.mixesCosts) })
	if s.Staggered {
		stagger(all)
	}
	for _, c := range all {
		c.routing = pick(r, random, random, roundRobin, sticky)
		c.node = -1
		if l := s.Limits[c.limits[0]]; r.IntN(5) == 0 && !s.OnlyPaced && !l.Overrun && (!l.isSharedQueue() || !c.honest) { // it has to wait for its share
			c.deadline = envoyDeadline
		}
	}
	for i, l := range s.Limits {
		b := behaviours(l)["honest"]
		for n := 0; b.honest && n < s.Honest; n++ {
			b.begins = b.every * time.Duration(n) / time.Duration(s.Honest)
			all = append(all, &client{name: fmt.Sprint("honest-", n), limits: []int{i}, behaviour: b, node: -1})
		}
	}
	return slices.Concat(all, pairedClients(s), clientsOfTwoQueues(s))
}

// stagger spreads the first calls of the clients over a burstGap. A client that sends many calls together also waits
// until the bursts of the others are over, and then for a part of its own period, so that two such clients begin apart.
func stagger(all []*client) {
	for i, c := range all {
		c.begins += burstGap * time.Duration(i) / time.Duration(len(all))
		if c.further > 0 {
			c.begins += warmUp/2 + c.every/4
		}
	}
}

// route selects the node for the next call.
func (c *client) route(ready []int, r *rand.Rand) int {
	switch at := slices.Index(ready, c.node); {
	case c.routing == sticky && at >= 0:
	case c.routing == roundRobin:
		c.node = ready[(at+1)%len(ready)]
	default:
		c.node = pick(r, ready...)
	}
	return c.node
}

// due returns the cost of the client's next call, or 0 if none is due. The time is that since the load began.
func (c *client) due(now time.Duration, r *rand.Rand) (cost int) {
	if c.again > 0 && now >= c.again {
		c.again = 0
		c.sent = 0
	}
	if c.sent == 0 {
		c.next = c.begins
	}
	if now < c.next || c.parallel > 0 && c.open >= c.parallel || c.awaitsTopUp() {
		return 0
	}
	c.sent++
	switch {
	case c.sent <= c.burst && now < cmp.Or(c.burstUntil, forever):
		c.next = now + burstGap
		return c.cost
	case c.slowUntil > 0 && now < c.slowUntil:
		c.next = now + slowGap
		return 1
	case c.every == 0:
		c.next = forever
		return 0
	}
	cost = 1
	if c.mixesCosts {
		cost += r.IntN(maxMixedCost)
	}
	if c.paced { // a late call does not delay the next one, but the client makes up for no missed calls
		c.next = max(c.next, now-c.every/2) + c.every*time.Duration(cost)
	} else {
		c.next = now + c.every
	}
	return cost
}
