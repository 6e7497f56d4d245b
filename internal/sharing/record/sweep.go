package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// sweeper is the progress of the sweep.
type sweeper struct {
	activeAt, recordsAt, holdsAt limit.Instant // when the last shard was due
	active, records, holds       int           // the next shards
	checked                      int           // records that this Tick has unpacked
}

// sweep does the periodic upkeep, shard by shard to spread the work. It asks again for the usage that pending refunds
// wait for, packs idle records, and counts the holds once a second. It also visits each record in turn, to compact or delete
// it.
func (n *Node) sweep(now limit.Instant, v *view) {
	s := &n.sweeper
	s.checked = 0
	n.NoteGap(s.activeAt, now)
	visit := func(at *limit.Instant, next *int, period limit.Span, f func(limit.Instant, *view, *shard)) {
		for *at = max(*at, now.Add(-period)); at.Add(period/Parts) <= now && s.checked < sweepBatch; *at, *next = at.Add(period/Parts), (*next+1)%Parts {
			sh := &n.shards[*next]
			sh.mu.Lock()
			f(now, v, sh)
			sh.mu.Unlock()
		}
	}
	visit(&s.activeAt, &s.active, refundTime/2, n.sweepActive)
	visit(&s.holdsAt, &s.holds, limit.Second, n.countHolds)
	if n.Len() > manyRecords && now.Sub(n.MovedAt()) < pauseTime { // a large hand-over needs the CPU
		s.recordsAt = now
	}
	visit(&s.recordsAt, &s.records, sweepTime, n.sweepRecords)
}

func (n *Node) sweepActive(now limit.Instant, _ *view, sh *shard) {
	if !sh.refunds && now < sh.releaseAt {
		return
	}
	sh.refunds = false
	sh.releaseAt = now.Add(releaseInterval)
	sh.spare = nil
	sh.spareActivities = nil
	for i := len(sh.unpacked) - 1; i >= 0; i-- { // putAway moves the last record to this place
		r := sh.unpacked[i]
		if r.activity != nil {
			n.repeatRefund(now, sh, r)
			n.refreshCopies(now, sh, r) // the last open hold may have expired
		}
		n.putAway(now, sh, r)
	}
}

func (n *Node) sweepRecords(now limit.Instant, v *view, sh *shard) {
	stable := n.isSettled(now) && !slices.ContainsFunc(n.peers, (*peer).lags)
	if sh == &n.shards[0] {
		n.census.finishRound()
	}
	n.dropVoided(now, sh)
	for i := sh.len() - 1; i >= 0; i-- {
		n.census.add(v, sh, i)
		if checkAt, epoch := sh.lastCheck(i); now < checkAt && (epoch == v.epoch || !stable) {
			continue
		}
		n.sweeper.checked++
		r := sh.unpack(i)
		n.check(now, v, sh, r, stable)
		sh.pack(r)
	}
}

// check is the sweep's visit to one record. It deletes the record if it no longer counts, or else compacts it, and schedules
// the next visit. stable means that all records have reached their keepers, so other nodes may drop their copies.
func (n *Node) check(now limit.Instant, v *view, sh *shard, r *record, stable bool) {
	voidAt := n.voidFuture(now, sh, r)
	endsAt := max(n.keptUntil(r.entries.endsAt(now, n.own.Load())), n.dropEndedGrants(now, v, r))
	r.checkAt = min(endsAt, voidAt)
	if stable {
		r.epoch = v.epoch
	}
	hasEnded := r.activity == nil && endsAt <= now
	othersKeepIt := stable && !v.keeps(r.key)
	switch owner, _ := v.table.Owner(r.key); {
	case hasEnded && othersKeepIt, hasEnded && endsAt <= n.storedUntil(now, r):
		n.noteUnwritten(now, sh, r)
		n.remove(sh, r)
	case v.keeps(r.key) || owner < 0:
		n.compact(now, v, sh, r)
	case stable:
		n.dropBills(now, r)
		n.trimCopy(now, sh, r)
	default:
		r.checkAt = 0
	}
}

// lags reports whether a peer may lack entries that this node has had for a while.
func (p *peer) lags() bool { return len(p.queue) > 0 || p.awaitsHandOver() }

// trimCopy shrinks or deletes this node's copy of a record of which it is neither owner nor backup. The copy stays while it
// has a current cell of this process, or each request would begin another cell.
func (n *Node) trimCopy(now limit.Instant, sh *shard, r *record) {
	needed := limit.Instant(0)
	for i := range r.entries {
		if c := &r.entries[i]; c.own {
			needed = max(needed, c.end)
		}
	}
	if needed <= now && r.activity == nil && !n.concernsAll(now, r) {
		n.remove(sh, r)
		return
	}
	r.checkAt = min(r.checkAt, max(needed, now.Add(limit.Minute)))
	first := r.entries.firstCell()
	if first == 0 || r.entries[first-1].kind != checkpoint { // only keepers decide when entries are old enough
		return
	}
	before := r.entries[first-1].since
	if !r.entries.mayCompact(now, before, n.own.Load()) {
		return
	}
	undelivered := func(c entry) bool { return c.since < before && c.stamp > r.delivered }
	if !r.quiet() && slices.ContainsFunc(r.entries[first:], undelivered) {
		r.checkAt = 0
	} else if first > 2 || r.entries.horizon(now, true) > 0 {
		n.replace(now, r, before)
	}
}

// compact replaces the old entries of a record that this node keeps by a checkpoint.
func (n *Node) compact(now limit.Instant, v *view, sh *shard, r *record) {
	n.dropBills(now, r)
	if len(r.entries) == 0 {
		return
	}
	rule := r.entries.latestRule()
	stableFor := now.Sub(n.changedAt)
	complete := n.synced && v.nodes >= n.pool.Expected && !slices.ContainsFunc(n.peers, func(p *peer) bool { return p.backoff.Silence(now) > silentAfter })
	wait := incompleteTime
	if complete {
		wait = settledTime
	}
	mayLackEntries := stableFor < wait && rule.keptFor() > wait
	r.checkAt = min(r.checkAt, now.Add(min(rule.keptFor(), limit.Hour)))
	if len(r.entries) > crowdedEntries || mayLackEntries {
		r.checkAt = min(r.checkAt, now.Add(min(rule.sliceLength(), settledTime)))
	}
	if mayLackEntries && len(r.entries) <= maxEntries {
		return
	}
	until := now
	billed := r.entries.withoutBills().billed()
	if billed {
		until = n.storedUntil(now, r)
	}
	keepsForRepair := until != now && len(r.entries) <= crowdedStoredEntries
	early := complete && stableFor >= stableTime && !keepsForRepair
	before := r.entries.horizon(until, early)
	if before == 0 || !r.entries.mayCompact(now, before, n.own.Load()) {
		return
	}
	if billed {
		n.noteUnwritten(now, sh, r)
	}
	if c := n.replace(now, r, before); v.owns(r.key) {
		n.changed(now, sh, r, c, 0)
	}
}

// replace folds a record's entries that began before the given cutoff into a checkpoint, and invalidates the cached level. It
// returns the checkpoint.
func (n *Node) replace(now limit.Instant, r *record, before limit.Instant) *entry {
	if r.activity != nil {
		r.cached.rule = nil
	}
	return r.entries.compact(now, before, n.own.Load())
}
