package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// sweeper is the position of the periodic cleanup, which visits one shard after another.
type sweeper struct {
	at    limit.Instant // when the last shard was swept
	next  int           // shard
	whole int           // number of shards to sweep completely, because the view has changed
}

// sweep visits the shards in turn. It removes counters that are in their initial state, returns
// unused tokens, and repeats Asks that could not be sent.
func (n *Node) sweep(now limit.Instant, v *view) {
	s := &n.sweeper
	s.at = max(s.at, now.Add(-sweepPeriod))
	for ; s.at.Add(sweepPeriod/shardCount) <= now; s.at = s.at.Add(sweepPeriod / shardCount) {
		n.sweepShard(now, v, &n.shards[s.next], s.whole > 0)
		s.next = (s.next + 1) % shardCount
		s.whole = max(0, s.whole-1)
	}
}

// sweepShard cleans up one shard. It visits all holders with tokens to return or usage to report, but only a few other
// holders and ledgers, to keep the lock briefly. If whole is set, it visits all of them.
func (n *Node) sweepShard(now limit.Instant, v *view, sh *shard, whole bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.active = slices.DeleteFunc(sh.active, func(k limit.Key) bool {
		h := sh.holders.find(k)
		if h != nil {
			n.sweepHolder(now, v, sh, h)
			h.active = h.needsSweep()
		}
		return h == nil || !h.active
	})
	n.returnLongLeases(now, v, sh)
	slots := sweepSlots
	if 2*len(sh.long) > sh.holders.len() {
		slots = longSweepSlots
	}
	sh.holders.sweep(whole, slots, func(h *holder) { n.sweepHolder(now, v, sh, h) })
	sh.ledgers.sweep(whole, slots, func(l *ledger) { n.sweepLedger(now, v, sh, l) })
}

// sweep lets f clean up the table a little at a time, continuing where the last call stopped. It visits the given number of
// table positions, plus some for each value added since, so that cleanup keeps up with a flood. If whole is set, f gets all
// values.
func (t *table[T]) sweep(whole bool, slots int, f func(*T)) {
	slots += sweepSlotsPerNew * t.added
	t.added = 0
	if whole {
		t.swept = 0
		slots = t.slots
	}
	t.swept = t.each(t.swept, slots, f)
}

// needsSweep reports whether each sweep must visit the holder: it has tokens of a short lease that it may have to return, or
// usage that the owner may not know yet.
func (h *holder) needsSweep() bool {
	hasShortLease := h.lease.held() > 0 && !h.lease.long
	owesReport := h.standalone != nil || h.lease.unconfirmed > 0
	return hasShortLease || owesReport
}

// trackActive adds a holder to those that every sweep visits, if it may have tokens to return or usage to report.
func (sh *shard) trackActive(h *holder) {
	if h.needsSweep() {
		sh.addActive(h)
	}
}

func (sh *shard) addActive(h *holder) {
	if !h.active {
		h.active = true
		sh.active = append(sh.active, h.id.Key)
	}
}

// sweepHolder removes a holder that is idle or whose counter this node owns now. Otherwise it
// queues an Ask if the owner has changed, or has to get unused tokens back, or has to know
// standalone usage.
func (n *Node) sweepHolder(now limit.Instant, v *view, sh *shard, h *holder) {
	p := ring.Partition(h.id.Key)
	owner, _ := v.table.At(p)
	switch {
	case n.lacksRecord(h.rule) && !h.idle(now): // keep the holder, because a new one would start with a fresh standalone share
	case n.ownership(v, p) == owned:
		h.lease.expire(now)
		owed := uint64(h.standalone.owed(now)) + h.lease.unconfirmed
		if l := n.ledger(now, sh, h.id, h.params, h.rule); l != nil && uint64(h.lease.held())+owed > 0 {
			l.release(unregistered, uint64(h.lease.held())) // the previous owner had leased them to this node
			l.activate(now)
			l.expireLeases(now) // first, so that the leases of a past window do not count in this one
			l.chargeOwed(now, owed)
			n.queueCopy(sh, l)
		}
		h.waiters.wake()
		sh.holders.remove(h.id.Key)
	case h.idle(now):
		sh.holders.remove(h.id.Key)
	case v.minority || v.peers[owner] == nil: // there is no owner to tell
	case h.keepsLongLease(now):
	case h.lease.owner != owner, h.hasNewsForOwner(now):
		h.registerWith(now, owner, &n.generations)
		h.mustAsk = true
		n.queueAsk(sh, h)
	}
}

// keepsLongLease reports whether the holder has a long lease that nothing ends yet, see returnLongLeases.
func (h *holder) keepsLongLease(now limit.Instant) bool {
	return h.lease.long && !h.needsSweep() && !h.mustAsk && now < h.returnAt()
}

// hasNewsForOwner reports whether the sweep should send an Ask for a holder that keeps no long lease.
func (h *holder) hasNewsForOwner(now limit.Instant) bool {
	hasSpareTokens := h.lease.held() > 0 && h.unused(now)
	hasUnsentCosts := h.lease.unconfirmed > 0 && !h.lastAsk.isOpen()
	return h.lease.long || hasSpareTokens || hasUnsentCosts || h.standalone != nil
}

// sweepLedger removes a ledger that is idle, or that this node needs neither as owner nor as
// backup.
func (n *Node) sweepLedger(now limit.Instant, v *view, sh *shard, l *ledger) {
	p := ring.Partition(l.id.Key)
	_, backup := v.table.At(p)
	state := n.ownership(v, p)
	if state == owned {
		l.activate(now)
	}
	if state == owned && l.rule != nil {
		n.forgiveLapsed(now, l)
		n.queueCopy(sh, l)
	}
	// The owner may have a newer view, and does not repeat a copy that was acknowledged.
	awaitsView := l.earlyCopy && now.Sub(l.usedAt) < earlyCopyTTL
	othersKeepIt := state == foreign && backup != self && !v.minority && !awaitsView
	if l.idle(now) || othersKeepIt {
		sh.ledgers.remove(l.id.Key)
		return
	}
	l.balances = slices.DeleteFunc(l.balances, func(b balance) bool {
		return b.leased() == 0 && now.Sub(b.askedAt) > balanceTTL
	})
}
