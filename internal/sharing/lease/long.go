package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// This file has long leases. Without them, each request of a client that sends a few a second waits for the owner.
// So a node gets a small part of the burst for longTerm, while the client is far below its limit. It reports
// nothing until it needs more tokens or the lease ends, and then it returns the rest.
//
// A new owner assumes that all leases of the old one end within Term. That stays true: a node confirms a new owner
// only after its view has changed, and a long lease is valid only in the view of its Ask.
//
// A counter with a record gets no long lease, but it may get an allowance, see allowance.go.

// longLease is a reminder to give the long lease of a counter back: at returnAt, or as soon as the view has another epoch.
type longLease struct {
	key      limit.Key
	returnAt limit.Instant
	epoch    uint32
}

// longShare returns how many tokens a node may get in a long lease, or 0. Call it before the ledger has seen the Ask.
func (n *Node) longShare(now limit.Instant, v *view, l *ledger, to *peer) limit.Amount {
	p := l.params
	recurring := l.startedAt < now && (l.leased > 0 || now.Sub(l.usedAt) < holderTTL)
	switch {
	case to == nil, !to.Owns: // a node that leaves could not use the tokens
		return 0
	case l.rule != nil, n.ledgerCount.Load() > n.maxKeys/longRoomFraction:
		return 0
	case !recurring, p.Algorithm() != decide.Bucket, p.ChargesAlways(), tokens(refillRate(p), maxLongRefill) < float64(p.Burst()):
		return 0 // tokens that sit unused at another node are acceptable only if the bucket refills quickly
	}
	return lateTokens(p) / max(1, v.poolSize-1)
}

// extend turns the grant for a waiting request into a long lease of up to share tokens, if the client is far below its
// limit. A busy node gets its tokens by demand instead.
func (l *ledger) extend(now limit.Instant, b *balance, a *Ask, g *Grant, share limit.Amount) {
	held := l.heldAfterRequests(b, a)
	ahead := min(share-held, lateTokens(l.params)-(l.leased-a.Want))
	expected := tokens(b.demand, prefetchTime(l.params))
	suits := expected < 1 && isFarBelow(l.params, l.left(now))
	if !suits || a.Want == 0 || g.Deny > 0 || ahead < max(1, a.Least) {
		return
	}
	b.granted += uint64(ahead)
	l.leased += ahead
	l.changed = true
	l.ahead = true
	b.expiresAt = now.Add(longTerm)
	*g = l.newGrant(now, b, a.Stamp, max(1, a.Least))
	g.Term = longTerm
}

// isFarBelow reports whether a client with so many tokens left is far below its limit.
func isFarBelow(p *decide.Params, left limit.Amount) bool {
	return left >= p.Burst()-p.Burst()/farFraction
}

// acceptsLong reports whether this node can accept g as a long lease, instead of one that lasts for Term. The node must have
// room for another long lease, and the spare tokens must be a small fraction of the burst. They can exceed that fraction if
// the owner still uses an older, higher limit.
func (n *Node) acceptsLong(sh *shard, h *holder, g *Grant) bool {
	ahead := limit.Amount(excess(g.Granted, h.lease.settled+h.lease.returned)).Sub(h.waiters.cost)
	return h.rule == nil && ahead <= h.params.Burst()/smallLateFraction && n.hasLongRoom(sh)
}

func (n *Node) hasLongRoom(sh *shard) bool {
	return len(sh.long) < maxLongLeases && n.holderCount.Load() <= n.maxKeys/longRoomFraction
}

// addLong notes when to return the long lease of a holder.
func (sh *shard) addLong(h *holder) {
	next := longLease{h.id.Key, h.returnAt(), h.lastAsk.epoch}
	i := len(sh.long)
	for i > 0 && sh.long[i-1].epoch == next.epoch && sh.long[i-1].returnAt > next.returnAt {
		i--
	}
	sh.long = slices.Insert(sh.long, i, next)
}

// endLong ends a long lease, if the holder has one. The next Ask gives the unused tokens back to the owner.
func (h *holder) endLong(now limit.Instant) {
	if !h.lease.long {
		return
	}
	h.lease.expire(now)
	h.lease.returnAll()
	h.lease.long = false
	h.mustAsk = true
	h.lease.expiresAt = min(h.lease.expiresAt, now)
}

// returnLongLeases queues Asks that give back the long leases of a shard that are about to expire, or were granted in an
// earlier view.
func (n *Node) returnLongLeases(now limit.Instant, v *view, sh *shard) {
	for i := 0; i < longReturns && len(sh.long) > 0; i++ {
		next := sh.long[0]
		if now < next.returnAt && next.epoch == v.epoch {
			return
		}
		sh.long = sh.long[1:]
		if h := sh.holders.find(next.key); h != nil && h.lease.long && h.returnAt() == next.returnAt {
			h.mustAsk = true // the Ask ends the lease
			sh.addActive(h)  // so that Left waits for it
			n.queueAsk(sh, h)
		}
	}
}

// returnAt returns when a long lease is given back, early enough for a repeated Ask to arrive.
func (h *holder) returnAt() limit.Instant { return h.lease.expiresAt.Add(-Term) }
