package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The owner recalls the allowances of a counter when a request needs their tokens, when the level has changed much, and when the
// client has another rule. A recall is a Query: each holder gives up its allowance, and answers with its entries. Meanwhile the
// owner grants nothing.

// recall is the state of an owner that waits for holders.
type recall struct {
	began  limit.Instant
	grants []grant // as they were when it began
}

// Recall begins to end the allowances of a counter, and returns for how long the owner has been waiting for that. TakeKnown
// returns the key whenever tokens are back. The result waits is false if no holder can be asked.
func (n *Node) Recall(now limit.Instant, key limit.Key) (age limit.Span, waits bool) {
	n.ifActive(key, func(_ *shard, r *record) {
		n.beginRecall(now, r)
		if r.recall != nil {
			age = now.Sub(r.recall.began)
			waits = true
		}
	})
	return age, waits
}

// beginRecall asks the reachable holders of an active record, if this node is its owner and is not asking them already.
func (n *Node) beginRecall(now limit.Instant, r *record) {
	v := n.view.Load()
	if len(r.grants) == 0 || r.recall != nil || !v.owns(r.key) {
		return
	}
	var open []grant
	for _, g := range r.grants {
		if g.tokens > 0 && v.holders.isReachable(g.writer) {
			open = append(open, g)
		}
	}
	if len(open) == 0 {
		return
	}
	c := &recall{began: now, grants: open}
	if n.ask(now, &Query{key: r.key, purpose: toRecall, recall: c}).Result() == Waiting {
		r.recall = c
	}
}

// grantTo returns the recalled grant to a peer, or false if the peer has no grant.
func (c *recall) grantTo(p *peer) (grant, bool) {
	i := slices.IndexFunc(c.grants, func(g grant) bool { return g.writer == p.writer })
	if i < 0 {
		return grant{}, false
	}
	return c.grants[i], true
}

// endGrant ends the grant of a peer that has answered a recall.
func (n *Node) endGrant(now limit.Instant, p *peer, q *Query) {
	n.ifActive(q.key, func(sh *shard, r *record) {
		if g, ok := q.recall.grantTo(p); ok && len(r.entries) > 0 {
			g.tokens = 0
			n.setGrant(now, sh, r, r.entries.latestRule(), g)
		}
	})
	n.queries.known = append(n.queries.known, q.key)
}

// finishRecall ends a recall. If a reachable holder has not answered, it begins the next attempt.
func (n *Node) finishRecall(now limit.Instant, q *Query) {
	n.ifActive(q.key, func(_ *shard, r *record) {
		if r.recall != q.recall {
			return
		}
		r.recall = nil
		n.beginRecall(now, r)
		if r.recall != nil {
			r.recall.began = q.recall.began
		}
	})
	n.queries.known = append(n.queries.known, q.key)
}

// grantsAreOutdated reports whether the grants of a record were made for a very different level, or for another kind of limit.
func (n *Node) grantsAreOutdated(now limit.Instant, r *record) bool {
	if len(r.grants) == 0 || len(r.entries) == 0 {
		return false
	}
	return !r.entries.latestRule().HasAllowances() || n.untoldReaches(now, r, outdatedPart)
}

// renewGrants recalls outdated allowances, and shrinks the owner's grant to itself to the owner's present share. The caller must
// schedule the changed grant to be sent.
func (n *Node) renewGrants(now limit.Instant, v *view, sh *shard, r *record) {
	if !n.grantsAreOutdated(now, r) {
		return
	}
	if r.entries.latestRule().Exact { // with Gossip, untold decides when all nodes need the record
		r.untold = 0
	}
	n.beginRecall(now, r)
	share := v.shareOf(n.left(now, r))
	if own := r.grantTo(n.writer); own != nil && own.tokens > share {
		sh.mergeGrant(r, grant{writer: n.writer, serial: sh.nextSerial(), tokens: share, until: own.until})
	}
}
