package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Nodes that do not keep a record get its changes only now and then. Their copies usually lack some usage, but one with an
// open hold can count too much: the estimate instead of the real cost. If both keepers are lost, such a copy becomes the
// record. So the owner sends these nodes the settlements.
//
// It waits until no hold is open. Otherwise each message would bring new holds, and cause another one.

// staleCopy is a node whose copy of a record has open holds.
type staleCopy struct {
	node  int32
	stamp uint64 // of the shard when the node got the first of them
}

// noteCopy remembers that the owner has just sent open holds of other nodes to a peer that is not a keeper. That peer must
// get the settlements later, or its copy would go on counting the estimates. The lock of the record must be held.
func (n *Node) noteCopy(now limit.Instant, p *peer, d delivery) {
	if !d.holding || d.activity == nil {
		return
	}
	owner, backup := n.view.Load().table.Owner(d.key)
	isPeer := func(c staleCopy) bool { return c.node == p.Number }
	if owner != self || backup == p.Number || slices.ContainsFunc(d.copies, isPeer) {
		return
	}
	for c, h := range d.entries.unsettled {
		if now < h.deadline && c.writer != p.writer && c.isNews(p, d.after) { // a writer gets its receipts in any case
			d.copies = append(d.copies, staleCopy{p.Number, n.shardOf(d.key).stamp})
			return
		}
	}
}

// refreshCopies sends an active record's changes to the peers whose copies still show open holds. It waits until no hold is
// open, or each update would call for another one. The lock of the record must be held.
func (n *Node) refreshCopies(now limit.Instant, sh *shard, r *record) {
	if len(r.copies) == 0 || r.entries.hasOpenHold(now) {
		return
	}
	for _, c := range r.copies {
		if p := n.peer(c.node); p != nil {
			p.enqueue(sh, r, c.stamp, false)
		}
	}
	r.copies = nil
}

// freeClient reports whether the entries have a reset, or refunds of a large part of the burst. A node that was away then may
// still have a copy by which it would deny the client, on its volume or in its memory. So the owner sends such a record to each
// peer that it meets, however little is used now. The entries stay for as long as an older copy could count, see endsAt.
func (rs entries) freeClient() bool {
	refunded := limit.Amount(0)
	for i := range rs {
		if c := &rs[i]; c.refunded > 0 && !c.rule.OnlyBills() {
			refunded = refunded.Add(c.refunded)
			if refunded > c.rule.Params.Burst()/untoldPart {
				return true
			}
		}
	}
	return rs.resetAt() != 0
}

// hasOpenHold reports whether any hold is neither settled nor expired.
func (rs entries) hasOpenHold(now limit.Instant) bool {
	for _, h := range rs.unsettled {
		if now < h.deadline {
			return true
		}
	}
	return false
}
