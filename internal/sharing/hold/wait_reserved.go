package hold

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// This file stops other clients from taking the idle slots that are reserved as one client's minimum.

// reservedMinimum belongs to one override, which has exactly one client.
type reservedMinimum struct {
	variant uint16
	slots   int
	quiet   int // sweeps since the client has last asked, or had a slot
}

// setReserved updates a queue's reserved minimums from the overrides of its limit. A new queue cannot know which clients have
// sent requests to an earlier owner, so all clients begin as active.
func (n *Node) setReserved(q *queue) {
	old := q.reserved
	q.reserved = nil
	for variant, class := range n.capacityOf(q).Classes {
		if !class.Reserved {
			continue
		}
		r := reservedMinimum{variant: uint16(variant), slots: int(class.Minimum)}
		if at := slices.IndexFunc(old, func(o reservedMinimum) bool { return o.variant == r.variant }); at >= 0 {
			r.quiet = old[at].quiet
		}
		q.reserved = append(q.reserved, r)
	}
}

// noteDemand keeps the reserved minimum of a client active, if it has one.
func (q *queue) noteDemand(variant uint16) {
	for i := range q.reserved {
		if q.reserved[i].variant == variant {
			q.reserved[i].quiet = 0
		}
	}
}

// reservedSlots returns how many slots are reserved and not in use: for all clients, and for the one with a variant.
func (n *Node) reservedSlots(q *queue, variant uint16) (all, own int) {
	for _, r := range q.reserved {
		if r.quiet >= reservedSweeps {
			continue
		}
		unused := max(0, r.slots-n.sharesOf(q.limit).InUseBy(r.variant)-q.asideByVariant[r.variant])
		all += unused
		if r.variant == variant {
			own = unused
		}
	}
	return all, own
}

// reservedForOthers returns how many idle slots a client must leave free for other clients. While the client is below its own
// reserved minimum, it may take any idle slot, so the result is 0.
func (n *Node) reservedForOthers(q *queue, variant uint16) limit.Amount {
	all, own := n.reservedSlots(q, variant)
	if own > 0 {
		return 0
	}
	return limit.Amount(all)
}

// hasReservedSlot reports whether a slot is idle that is reserved for a client, and that none of its requests waits for.
func (n *Node) hasReservedSlot(q *queue, client estimate.ID) bool {
	_, own := n.reservedSlots(q, client.Variant)
	return own > 0 && q.lines.Of(client.Key) == nil && n.freeSlots(q, client) > 0
}

// ageReserved lends the slots of the clients that have been quiet for long.
func (n *Node) ageReserved(q *queue) {
	for i := range q.reserved {
		r := &q.reserved[i]
		r.quiet++
		if n.sharesOf(q.limit).InUseBy(r.variant) > 0 {
			r.quiet = 0
		}
		if s := q.supplies[Capacity(q.limit)]; s != nil && r.quiet == reservedSweeps {
			n.noteClient(s.client)
		}
	}
}
