package hold

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// This file tells all nodes how busy the shared limits are. A request with several such limits queues at the busiest one first,
// and all nodes must agree on that order.

// loads has what the owners have announced.
type loads struct {
	announced map[uint64]announcement // by limit
	groups    map[string][]uint64     // see groupsOf
	agreed    atomic.Pointer[queueing.Loads]
}

type announcement struct {
	load queueing.Load
	at   limit.Instant
}

// Loads returns the loads of the limits that have a QueueRule.Group. The pointer changes when the limits rank differently by
// load, and the waiting requests are then woken. It is safe for concurrent use.
func (n *Node) Loads() *queueing.Loads { return n.agreed.Load() }

// measure tells a queue's gauge what fraction of the limit is in use, starting at the time since. Slots and tokens that are only
// kept for a request do not count.
func (n *Node) measure(since limit.Instant, q *queue) {
	if !q.hasRivals {
		return
	}
	if q.hasSlots() {
		inUse := n.slots[q.counter.Key.Hi].inUse
		if reserved, _ := n.reservedSlots(q, 0); inUse > 0 { // an idle pool sends nothing
			inUse += reserved
		}
		q.gauge.Use(float64(inUse)/float64(q.mostOf(q.counter)), since, limit.Never)
	} else if n.buckets != nil {
		q.gauge.Use(1, since, n.buckets.FullAt(q.counter.Key))
	}
}

// announceLoad sends the load of a queue to all nodes. The next announcement makes up for a lost one.
func (n *Node) announceLoad(now limit.Instant, q *queue) {
	if !q.hasRivals || q.counter.Limit == 0 {
		return
	}
	n.measure(now, q)
	load := q.gauge.Read(now)
	if q.hasSlots() && q.lines.Len() == 0 && now.Sub(q.askedAt) > unaskedTime { // abandoned slots stay in use until they expire
		load = 0
	}
	if load == 0 && n.announced[q.limit].load == 0 {
		return
	}
	n.receiveLoad(now, q.limit, load)
	for _, p := range n.sorted {
		if p.Reachable {
			n.send(p, appendLoad(n.message[:0], q.limit, load))
		}
	}
}

func (n *Node) receiveLoad(now limit.Instant, id uint64, load queueing.Load) {
	group := n.queueRules[id].Group
	if group == "" {
		return
	}
	changed := load != n.announced[id].load
	n.announced[id] = announcement{load, now}
	if changed {
		n.publishLoads(group)
	}
}

// expireLoads forgets the loads that no owner announces any more. It also follows changes of the pool and of the limits.
func (n *Node) expireLoads(now limit.Instant) {
	maps.DeleteFunc(n.announced, func(_ uint64, a announcement) bool { return now.Sub(a.at) > announcementTime })
	for _, group := range slices.Sorted(maps.Keys(n.groups)) {
		n.publishLoads(group)
	}
}

// publishLoads updates the result of Loads, if the order within a group has changed.
func (n *Node) publishLoads(group string) {
	loadOf := func(id uint64) queueing.Load { return n.announced[id].load }
	old := n.Loads()
	if isSameOrder(n.groups[group], old.Of, loadOf) {
		return
	}
	next := queueing.Loads{}
	for id, rule := range n.queueRules {
		if rule.Group == group {
			next[id] = loadOf(id)
		} else if rule.Group != "" {
			next[id] = old.Of(id)
		}
	}
	n.agreed.Store(&next)
	n.wakeGroup(group)
}

// isSameOrder reports whether two sets of loads rank some limits alike, including their ties.
func isSameOrder(limits []uint64, before, after func(uint64) queueing.Load) bool {
	sorted := slices.SortedFunc(slices.Values(limits), func(a, b uint64) int { return cmp.Compare(before(a), before(b)) })
	for i := 1; i < len(sorted); i++ {
		a, b := sorted[i-1], sorted[i]
		if cmp.Compare(before(a), before(b)) != cmp.Compare(after(a), after(b)) {
			return false
		}
	}
	return true
}

// wakeGroup wakes the callers that wait for the limits of a group, the oldest first.
func (n *Node) wakeGroup(group string) {
	var waiting []*pendingAsk
	for _, a := range n.asks.byNumber {
		if a.Wait > 0 && len(a.Parts) > 0 && n.queueRules[a.Parts[0].Counter.Limit].Group == group {
			waiting = append(waiting, a)
		}
	}
	slices.SortFunc(waiting, compareAges)
	for _, a := range waiting {
		a.wake()
	}
}

// groupsOf returns the limits of each QueueRule.Group that has several.
func groupsOf(rules map[uint64]QueueRule) map[string][]uint64 {
	groups := map[string][]uint64{}
	for id, rule := range rules {
		if rule.Group != "" {
			groups[rule.Group] = append(groups[rule.Group], id)
		}
	}
	maps.DeleteFunc(groups, func(_ string, limits []uint64) bool { return len(limits) == 1 })
	return groups
}
