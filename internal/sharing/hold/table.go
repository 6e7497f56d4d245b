package hold

import (
	"container/heap"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// hold is a node's state of one reservation or slot. It stays for a while after the hold has ended, so that late or repeated
// messages have no effect.
type hold struct {
	id       ID
	parts    []Part
	terms    Terms
	slot     bool
	revision uint32 // each change raises it
	endedBy  uint64 // number of the Ask that ended the hold, or expired or unknown; 0 while it is open
	endsAt   limit.Instant
	endedAt  limit.Instant // at the latest; only valid after the end
	since    limit.Instant // when this node got the hold

	formerEnd limit.Instant // of an abandoned slot, before it was settled

	position  int // in Node.all; -1 after its removal
	heapIndex int // in Node.expiries, while it is open

	// The room that the hold takes while it is open.
	memory     *memquota.Limit
	weight     uint8
	withTokens bool // counts as an open reservation in the statistics

	// The progress of copying the hold to the node sentTo: the backup if this node is the owner, and otherwise the owner.
	sentTo     int32
	sentAt     limit.Instant // of the last Put
	confirmed  uint32        // revision that sentTo has
	replicated bool          // two nodes have had this revision
	queued     bool          // waits to be sent to sentTo
	moving     bool          // sentTo needs it as its new owner, so it counts in peer.moving

	// stray means that a node that was cut off, or has crashed, may have a copy, and bring it back at any time.
	stray bool

	// doubted means that a node has crashed since the last change of this slot, so its request may be gone.
	doubted bool

	// alone means that this node has granted the hold without the owner, which does not have it yet.
	// Offered means that a Put was sent.
	alone, offered bool

	// The Ask for this hold. Its answer waits until the backup has the hold.
	asker  int32 // self for an Ask of this node
	number uint64

	// renewedBy is the number of the Renew that made this revision, or 0. A Put does not carry it.
	renewedBy uint64

	waited *queued // nil unless it is an open slot of a request that has waited
}

// Special values of hold.endedBy, which otherwise is the number of the Ask that ended the hold.
const (
	expired = 1
	unknown = 4 // a caller has settled the hold before the owner had it, if it ever existed
)

func (r *hold) open() bool { return r.endedBy == 0 }

// hasTokens reports whether r is an open reservation that has charged a counter.
func (r *hold) hasTokens() bool { return !r.slot && len(r.parts) > 0 }

// awaitsSettlement reports whether r has reserved tokens whose real cost a caller is expected to report. That excludes a
// hold from a queue, which exists only to allow a refund, and normally just expires.
func (r *hold) awaitsSettlement() bool { return r.hasTokens() && !r.terms.fromQueue }

// table has the holds of a node. Open and ended ones each have their own bound, so finished requests never
// take the place of new ones.
type table struct {
	holds    map[ID]*hold
	all      []*hold // in an order that makes simulations repeatable
	expiries expiryHeap
	occupied int     // sum of the weights of the open holds
	ended    []*hold // the oldest first; some are removed or open again

	slots map[uint64]slotCount // by the first half of their IDs
	alone map[uint64]int       // slots with hold.alone
	owned owned

	doubted map[limit.Key]int // slots of capacities with hold.doubted, by client
}

// slotCount has the slots of one counter.
type slotCount struct {
	inUse int
	limit uint64
}

func newTable() table {
	return table{
		holds: map[ID]*hold{}, slots: map[uint64]slotCount{}, alone: map[uint64]int{}, owned: owned{counters: map[uint64]int{}, slots: map[uint64]int{}},
		doubted: map[limit.Key]int{},
	}
}

// hasOpen reports whether this node has an open hold with the given ID.
func (n *Node) hasOpen(id ID) bool {
	r := n.holds[id]
	return r != nil && r.open()
}

// store inserts or overwrites this node's copy of a hold, and returns that copy. It updates the counts of slots and memory, and
// schedules the hold to be sent to its owner or backup. from is the peer that sent this revision, and so does not need it back,
// or self for a local change.
func (n *Node) store(next *hold, from int32) *hold {
	r := n.holds[next.id]
	if r == nil {
		r = &hold{id: next.id, position: len(n.all), endedBy: expired}
		n.all = append(n.all, r)
		n.holds[r.id] = r
	}
	if !r.open() {
		r.since = next.since
	}
	if next.terms.abandoned && !r.terms.abandoned {
		r.formerEnd = r.endsAt
	}
	n.close(r)
	r.slot = next.slot
	r.parts = next.parts
	r.revision = next.revision
	r.endedBy = next.endedBy
	r.endsAt = next.endsAt
	r.terms = next.terms
	r.endedAt = next.endedAt
	r.asker = next.asker
	r.number = next.number
	r.renewedBy = next.renewedBy
	r.alone = next.alone
	r.confirmed = min(r.confirmed, r.revision-1)
	r.replicated = from != self
	if r.open() {
		heap.Push(&n.expiries, r)
		n.occupy(r)
		n.count(r, 1)
	} else {
		r.waited = nil
		n.ended = append(n.ended, r)
	}
	n.noteChange(r.id)
	if to, _ := n.target(r.id); from != self && to == from {
		n.retarget(r, to)
		r.confirmed = r.revision
	}
	n.sync(r, changes)
	return r
}

// close takes an open hold out of the expiry heap and the counts of memory and slots, before it is overwritten or removed.
// It does not end the hold, and does nothing for one that has ended.
func (n *Node) close(r *hold) {
	if r.open() {
		heap.Remove(&n.expiries, r.heapIndex)
		n.vacate(r)
		n.count(r, -1)
		n.setDoubted(r, false)
	}
}

// count updates all counts of slots in use when r opens (by is 1) or closes (by is -1), and notifies the limit's queue. It
// does nothing if r is not a slot.
func (n *Node) count(r *hold, by int) {
	if !r.slot {
		return
	}
	if c, ok := clientOf(r.id, r.parts); ok {
		n.sharesOf(c.Limit).Add(c.Key, c.Variant, by)
	}
	n.countSlot(r, by)
	n.noteSlot(r)
	if r.alone {
		addTo(n.alone, r.id.Hi, by)
	}
}

func addTo[K comparable](counts map[K]int, key K, by int) {
	counts[key] += by
	if counts[key] == 0 {
		delete(counts, key)
	}
}

func (n *Node) remove(r *hold) {
	n.close(r)
	n.setMoving(r, false)
	last := n.all[len(n.all)-1]
	n.all[r.position] = last
	last.position = r.position
	n.all = n.all[:len(n.all)-1]
	r.position = -1
	delete(n.holds, r.id)
	n.noteChange(r.id)
}

// settle ends a hold with the real cost in the Settle a. With KeepEstimate, the reserved tokens stay charged instead.
func (n *Node) settle(now limit.Instant, r *hold, a *Ask) {
	if r.terms.abandoned { // only the first settlement counts
		return
	}
	if a.keepsEstimate && !r.slot {
		r.parts = nil // nothing to correct
	}
	n.noteSettledSlot(now, r, a.Remark)
	if a.Remark != Abandoned || !n.keepAbandoned(now, r) {
		n.end(now, r, a.Cost, a.Number)
	}
}

// end ends a hold, and adds a Correction from the reserved tokens to the real cost for each of its counters. by is the
// number of the Ask that ends the hold, or the constant expired.
func (n *Node) end(now limit.Instant, r *hold, cost limit.Amount, by uint64) {
	if r.hasTokens() {
		for _, p := range r.parts {
			n.corrected = append(n.corrected, Correction{Part: Part{p.Counter, cost - p.Tokens}, Cost: cost, Since: r.since})
		}
	}
	n.noteEnd(now, r)
	forgetAt := now.Add(endedTime)
	// Another node may still have an open copy (see hold.stray), so remember the end until that copy has expired too.
	if lastEnd := max(r.endsAt, r.formerEnd); r.stray && lastEnd > now {
		forgetAt = lastEnd.Add(endedTime)
	}
	n.store(&hold{id: r.id, slot: r.slot, revision: r.revision + 1, endedBy: by, endedAt: now, endsAt: forgetAt}, self)
	n.forgetEnded(now)
}

// expire ends the holds of this node whose time is over.
func (n *Node) expire(now limit.Instant) {
	for len(n.expiries) > 0 && n.expiries[0].endsAt <= now {
		switch r := n.expiries[0]; {
		case n.decides(now, r.id), r.alone && (!r.offered || r.terms.abandoned):
			if r.awaitsSettlement() {
				n.expiredHolds++
			}
			if r.hasTokens() && r.terms.StaysCharged {
				r.parts = nil // nothing to correct
			}
			n.end(now, r, 0, expired)
		default: // the owner ends it
			r.endsAt = now.Add(expiryRetry)
			heap.Fix(&n.expiries, 0)
		}
	}
}

// forgetEnded frees the memory of ended holds once they are no longer needed to recognize late messages. If too many have
// ended, it removes the oldest early.
func (n *Node) forgetEnded(now limit.Instant) {
	for ; len(n.ended) > 0; n.ended = n.ended[1:] {
		switch r := n.ended[0]; {
		case r.position < 0 || r.open():
		case r.endsAt > now && len(n.ended) <= n.maxHolds:
			return
		default:
			n.remove(r)
		}
	}
}

// expiryHeap has the open holds, ordered by their ends.
type expiryHeap []*hold

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].endsAt < h[j].endsAt }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex = i
	h[j].heapIndex = j
}

// Push appends a hold for container/heap, and notes its index, so that it can be removed before it expires.
func (h *expiryHeap) Push(x any) {
	r := x.(*hold)
	r.heapIndex = len(*h)
	*h = append(*h, r)
}

// Pop removes and returns the last hold, for container/heap.
func (h *expiryHeap) Pop() any {
	end := len(*h) - 1
	last := (*h)[end]
	(*h)[end] = nil
	*h = (*h)[:end]
	return last
}
