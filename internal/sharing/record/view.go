package record

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

func allPartitions() *pool.Partitions {
	s := new(pool.Partitions)
	for i := range s {
		s[i] = ^uint64(0)
	}
	return s
}

// view is what a request needs to know about the pool. It is immutable.
type view struct {
	table   *ring.Table
	nodes   int           // that this node reaches, with itself
	epoch   uint32        // of the view
	since   limit.Instant // when it began
	leaving bool          // this node is going to stop, so no change waits

	minority bool // see pool.View

	sharers int // see sharersOf
	holders holders

	// complete has the partitions of which this node has all entries, if it is their owner.
	complete *pool.Partitions
}

func (v *view) owns(k limit.Key) bool {
	owner, _ := v.table.Owner(k)
	return owner == self
}

func (v *view) keeps(k limit.Key) bool {
	owner, backup := v.table.Owner(k)
	return owner == self || backup == self
}

// isAlone reports whether no other node can have entries for a key.
func (v *view) isAlone(k limit.Key) bool { return v.nodes == 1 && !v.minority && v.owns(k) }

// SetView replaces the view of the pool, and starts sending records to their new owners and backups.
func (n *Node) SetView(now limit.Instant, v *pool.View) {
	n.watchFreezes(now)
	old := n.view.Load()
	if n.isSettled(now) {
		n.settled = old.table
	}
	formerPeers := n.peers
	oldPeers := formerPeers
	if v.SeedTag != n.pool.SeedTag { // frames with the old tag are lost
		oldPeers = nil
	}
	next := &view{table: v.Table(), epoch: old.epoch + 1, complete: new(pool.Partitions), leaving: !v.Self.Owns && (n.pool.Self.Owns || old.leaving)}
	next.since = now
	next.minority = v.Minority
	n.pool = v
	n.peers = nil
	n.byAddr = map[string]*peer{}
	n.header = newHeader(n.incarnation, v.SeedTag)
	n.digest = v.Digest()
	newcomer := false
	for _, m := range v.Peers {
		if !m.Reachable {
			continue
		}
		p := &peer{queued: map[*record]int{}, scan: scan{wanted: new(pool.Partitions), told: allPartitions(), fresh: true, since: now}}
		if i := slices.IndexFunc(oldPeers, func(o *peer) bool { return o.Number == m.Number }); i >= 0 {
			p = oldPeers[i]
		}
		if p.scan.fresh && !m.Guest {
			newcomer = true
		}
		p.writer = writerOf(m.Name, m.Incarnation)
		n.peers = append(n.peers, p)
		n.byAddr[m.Address] = p
		p.Member = m
	}
	next.nodes = len(n.peers) + 1
	next.sharers = sharersOf(v)
	next.holders = n.nextHolders(now, &old.holders, oldPeers)
	if old.minority || len(old.holders.reachable) == 0 {
		n.watchesSince = now
	}
	if stayComplete := !newcomer && !v.Minority; stayComplete && next.table == old.table {
		next.complete = old.complete
	} else {
		n.planHandOvers(old, next, stayComplete)
		n.greetAgain(now, old, next)
	}
	n.greetFreshPeers()
	n.view.Store(next)
	n.noteCutOffs(now, oldPeers)
	n.abandon(now, formerPeers)
	n.resendActive(now, old, next)
	n.startSync(now)
}

// isSettled reports whether the view has lasted long enough for all records to reach their keepers.
func (n *Node) isSettled(now limit.Instant) bool {
	return n.synced && !n.pool.Minority && now.Sub(n.changedAt) >= stableTime
}

// missesKeepers reports whether both keepers of a record have become unreachable, perhaps without handing it over.
func (n *Node) missesKeepers(key limit.Key) bool {
	if n.settled == nil {
		return false
	}
	isAway := func(number int32) bool {
		return slices.ContainsFunc(n.pool.Peers, func(m pool.Member) bool { return m.Number == number && !m.Reachable })
	}
	owner, backup := n.settled.Owner(key)
	return isAway(owner) && isAway(backup)
}

func (n *Node) peer(number int32) *peer {
	if i, ok := slices.BinarySearchFunc(n.peers, number, func(p *peer, n int32) int { return cmp.Compare(p.Number, n) }); ok {
		return n.peers[i]
	}
	return nil
}

// planHandOvers starts sending records to the peers that have become their keepers in the next view. With stayComplete, no
// peer can bring unknown entries, so the partitions that this node goes on owning need not be fetched again.
func (n *Node) planHandOvers(old, next *view, stayComplete bool) {
	highest := int32(self)
	for _, p := range n.peers {
		highest = max(highest, p.Number)
	}
	byNumber := make([]*peer, highest+1) // searching for each partition would take most of the time
	for _, p := range n.peers {
		byNumber[p.Number] = p
	}
	for i := range ring.Partitions {
		partition := uint16(i)
		to, backup := next.table.At(partition)
		oldOwner, oldBackup := old.table.At(partition)
		if to == self {
			to = backup
			if stayComplete && oldOwner == self && old.complete.Has(partition) {
				next.complete.Add(partition)
			}
		}
		if to < 0 {
			continue
		}
		p := byNumber[to]
		// Two peers already have this node's entries, unless they were out of reach: the old owner, and this node's own backup.
		wasOwnBackup := to == oldBackup && oldOwner == self
		hadAllEntries := to == oldOwner || wasOwnBackup
		if p != nil && (p.scan.fresh || !hadAllEntries) {
			p.scan.wanted.Add(partition)
			p.scan.restart()
		}
	}
}

// greetFreshPeers begins to send each newly reachable peer the records that all nodes need: bans, Gossip counters with
// much usage, and those whose client was freed.
func (n *Node) greetFreshPeers() {
	for _, p := range n.peers {
		if p.scan.fresh {
			p.scan.fresh = false
			p.scan.restart()
		}
	}
}

// greetAgain sends recently joined peers the records that all nodes need, of the partitions that this node has just
// taken over. A new peer normally gets them from their owner when the two first meet. But owners change quickly while a pool
// forms, so each node may have left that to another.
func (n *Node) greetAgain(now limit.Instant, old, next *view) {
	var taken *pool.Partitions
	for _, p := range n.peers {
		if p.scan.fresh || now.Sub(p.scan.since) > formingTime {
			continue
		}
		if taken == nil {
			taken = takenOver(old.table, next.table)
		}
		for i, word := range taken {
			if word != 0 {
				p.scan.told[i] |= word
				p.scan.restart()
			}
		}
	}
}

// takenOver returns the partitions that this node owns in the next table, but not in the old one.
func takenOver(old, next *ring.Table) *pool.Partitions {
	taken := new(pool.Partitions)
	for i := range ring.Partitions {
		before, _ := old.At(uint16(i))
		if after, _ := next.At(uint16(i)); after == self && before != self {
			taken.Add(uint16(i))
		}
	}
	return taken
}

// resendActive sends the entries of recently used records again if their owner has changed. The old one may have crashed
// before it passed them on.
func (n *Node) resendActive(now limit.Instant, old, next *view) {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for _, r := range sh.unpacked {
			if r.activity == nil {
				continue
			}
			before, _ := old.table.Owner(r.key)
			if after, _ := next.table.Owner(r.key); after != before && (r.usedAt != 0 || r.dirty) {
				r.sent = 0
				r.delivered = 0
				r.resends = true
				n.markDirty(sh, r, now)
			}
		}
		if len(sh.dirty) > 0 {
			n.markDirty(sh, sh.dirty[0], now)
		}
		sh.mu.Unlock()
	}
}

// watchFreezes detects that this process has been stalled, and then makes it ask for its records again: other nodes may have
// owned them meanwhile.
func (n *Node) watchFreezes(now limit.Instant) {
	if n.watchdog.Frozen(now) {
		next := *n.view.Load()
		next.epoch++
		next.holders.knowsAll = false
		next.complete = new(pool.Partitions)
		n.view.Store(&next)
		n.watchesSince = now
		n.startSync(now)
	}
	n.watchdog.Feed(now, len(n.peers) > 0)
}

// startSync begins to ask all enforcers whether they have sent what this node needs.
func (n *Node) startSync(now limit.Instant) {
	n.synced = false
	n.changedAt = now
	for _, p := range n.peers {
		p.synced = false
		p.syncAt = now
	}
	n.finishSync()
	n.needTick(now)
}

// sendSync sends or repeats this node's Sync until the peer answers. It also answers the peer's Sync, once both agree on the
// view and the peer has acknowledged the records handed over to it.
func (n *Node) sendSync(now limit.Instant, v *view, p *peer, out pool.Outbox) {
	if !p.synced && now >= p.syncAt {
		p.synced = p.Guest // its answer is not needed, but the Sync tells it to begin recording
		p.syncAt = now.Add(min(max(now.Sub(n.changedAt)/8, minSyncInterval), maxSyncInterval))
		n.send(now, p, appendSync(n.buffer[:0], kindSync, v.epoch, n.digest), out)
	}
	if p.asked.epoch == 0 || p.asked.digest != n.digest || p.scan.running {
		return
	}
	if p.asked.until == 0 {
		p.asked.until = p.enqueued + 1
	}
	if p.oldest() >= p.asked.until {
		n.send(now, p, appendSync(n.buffer[:0], kindSynced, p.asked.epoch, n.digest), out)
		p.asked = syncRequest{}
	}
}

// syncRequest is the latest Sync of a peer.
type syncRequest struct {
	epoch  uint32
	digest uint64
	until  uint64 // the deliveries with a lower number must be acknowledged first; 0: not known yet
}

func (n *Node) receiveSync(now limit.Instant, p *peer, e *message) {
	switch {
	case e.kind == kindSynced:
		p.arrival = arrival{}
		if e.epoch == n.view.Load().epoch {
			p.synced = true
			n.noteSynced(p)
		}
		n.finishSync()
	case e.epoch != p.asked.epoch:
		p.asked = syncRequest{epoch: e.epoch, digest: e.digest}
		for i := range n.shards { // the answer covers the changes until now
			if sh := &n.shards[i]; limit.Instant(sh.dueAt.Load()) != limit.Never {
				n.queueShard(now, n.view.Load(), sh)
			}
		}
	}
}

func (n *Node) finishSync() {
	if n.synced || slices.ContainsFunc(n.peers, func(p *peer) bool { return !p.synced && !p.Guest }) {
		return
	}
	next := *n.view.Load()
	next.complete = allPartitions()
	n.view.Store(&next)
	n.synced = true
}
