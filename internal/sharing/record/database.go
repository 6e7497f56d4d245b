package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// A database is one more copy of the records, which several pools may share. This file lists the entries that it lacks,
// and keeps entries in memory until it has them.

// database stands in for a peer number as the source of entries that were read from the database.
const database = -2

// Stored says which entries a database has. It is immutable.
type Stored struct {
	// Name is that of the pool in the database.
	Name string

	// Lists makes the node list its changes for TakeChanges. Turn it off while the database is down, and compare
	// all records afterwards.
	Lists bool

	// Behind means that the database may lack other entries than the listed ones.
	Behind bool

	// The database has every entry that this pool made before the time Pool. This node has every entry that other pools made
	// before the time Global.
	Pool, Global limit.Instant

	// GlobalLimits are the limits whose records other pools add to.
	GlobalLimits map[uint64]bool

	// Shared means that another pool with Global limits is running.
	Shared bool
}

// SetStored tells the node how up to date its database is, so that it keeps billed entries in memory until they are stored.
func (n *Node) SetStored(s *Stored) { n.stored.Store(s) }

// Lacking reports whether the database may have records that no node of the pool has read yet, as after a change of the hash
// seed.
func (n *Node) Lacking() bool { return n.lacking.Load() }

// SetLacking notes whether the database may have records that no node of the pool has read yet.
func (n *Node) SetLacking(lacking bool) { n.lacking.Store(lacking) }

// voided is a cell or receipt that a reset has removed. It no longer counts against the limit, but it is still billed.
type voided struct {
	key      limit.Key
	entry    entry
	voidedAt limit.Instant
	listed   bool // for TakeChanges
}

// RepeatVoided makes TakeChanges return again the entries that resets have removed, which are still billed. Call it for each
// new database connection: nodes do not pass such entries on, and Export omits them.
func (n *Node) RepeatVoided() {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for j := range sh.voided {
			sh.voided[j].listed = true
		}
		sh.mu.Unlock()
	}
}

// listChange marks a record as changed, so that TakeChanges passes it to the database. It does nothing unless Stored.Lists is
// set.
func (n *Node) listChange(sh *shard, r *record) {
	if s := n.stored.Load(); s != nil && s.Lists && !r.unexported {
		r.unexported = true
		sh.unexported = append(sh.unexported, r)
	}
}

// TakeChanges appends the entries of shard number part that have changed since the last call, as rows for the database. It
// also adds to w the usage thresholds reached by the changed records that this node owns.
func (n *Node) TakeChanges(out []Row, part int, w *Watch) []Row {
	sh := &n.shards[part]
	v := n.view.Load()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, r := range sh.unexported {
		r.unexported = false
		owner, _ := v.table.Owner(r.key)
		if owner == self {
			w.check(r, n.own.Load())
		}
		if owner == self || !n.leavesToOwner(w.Now, v, r) {
			out = n.appendUnexported(out, sh, r, owner)
		}
	}
	out = append(out, sh.evictedEntries...)
	sh.evictedEntries = nil
	for i := range sh.voided {
		if c := &sh.voided[i]; c.listed {
			out = append(out, c.entry.export(c.key))
			c.listed = false
		}
	}
	sh.unexported = nil
	sh.exported = sh.stamp
	return out
}

// leavesToOwner reports whether this node need not store its changes of a record, because the owner has them and will do so.
// If that owner crashes first, the next one compares the record with the database. In any doubt both store the changes.
func (n *Node) leavesToOwner(now limit.Instant, v *view, r *record) bool {
	s := n.stored.Load()
	allWrite := s != nil && s.Pool > v.since && now.Sub(s.Pool) < maxWriteLag
	if !allWrite || v.leaving || v.minority || len(r.entries) == 0 {
		return false
	}
	othersWait := s.GlobalLimits[r.entries[0].rule.Limit] // other pools
	return r.quiet() && !othersWait
}

// appendUnexported appends the entries of a record that have changed since the last TakeChanges. It omits those that came from
// the database, or from another node that owns the record and so stores them itself. owner is the node number of the record's
// owner.
func (n *Node) appendUnexported(out []Row, sh *shard, r *record, owner int32) []Row {
	return r.appendRows(out, func(c *entry) bool {
		ownerStoresIt := c.from == owner && owner != self
		return c.stamp > sh.exported && c.from != database && !ownerStoresIt
	})
}

// keepChanges saves the unstored changes of a billed record that is about to be evicted, so that TakeChanges still passes them
// to the database. If entries may be lost anyway, the owner counts a possible loss of billed usage.
func (n *Node) keepChanges(sh *shard, r *record) {
	s := n.stored.Load()
	if s == nil || !r.entries.billed() {
		return
	}
	owner, _ := n.view.Load().table.Owner(r.key)
	hasRoom := len(sh.evictedEntries) < maxEvictedEntries
	if r.unexported && hasRoom {
		sh.evictedEntries = n.appendUnexported(sh.evictedEntries, sh, r, owner)
	}
	dropsChanges := r.unexported && !hasRoom
	mayLoseUsage := s.Behind || dropsChanges
	if owner == self && mayLoseUsage {
		sh.unwritten++
	}
}

// Export appends to out a database row for each entry in shard number part, changed or not, whose key wanted accepts.
func (n *Node) Export(out []Row, part int, wanted func(limit.Key) bool) []Row {
	sh := &n.shards[part]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for slot := range sh.slots {
		if wanted(sh.slots[slot].key) {
			out = sh.peek(slot).appendRows(out, func(*entry) bool { return true })
		}
	}
	return out
}

// Partitions has one bit for each partition of the keys, beginning with the lowest bit of the first byte.
type Partitions [ring.Partitions / 8]byte

// Has reports whether the set contains the partition of a key.
func (s *Partitions) Has(k limit.Key) bool {
	return s[ring.Partition(k)/8]>>(ring.Partition(k)%8)&1 != 0
}

// Owned returns the partitions that table t assigns to this node.
func Owned(t *ring.Table) *Partitions {
	s := new(Partitions)
	for p := range ring.Partitions {
		if owner, _ := t.At(uint16(p)); owner == self {
			s[p/8] |= 1 << (p % 8)
		}
	}
	return s
}

// MergeStored merges encoded entries from a database, and sends the new ones to the nodes that need them. Only the driver may
// call it.
func (n *Node) MergeStored(now limit.Instant, b []byte) error {
	return n.eachGroup(now, b, nil, func(sh *shard, r *record, in entries) {
		n.merge(now, sh, r, in, database)
	})
}

// keepVoided sets aside the entries that a reset cancels, because the database must still bill them. Call it before merging an
// incoming entry, which may be a reset or predate a known one. Set listed if the database may lack the canceled entries.
func (n *Node) keepVoided(sh *shard, r *record, in *entry, listed bool) {
	if n.stored.Load() == nil {
		return
	}
	if at := r.entries.resetAt(); in.since < at {
		sh.addVoided(voided{r.key, *in, at, listed})
	}
	for i := 0; in.kind == reset && i < len(r.entries); i++ {
		if c := &r.entries[i]; c.since < in.since {
			sh.addVoided(voided{r.key, *c, in.since, listed || c.stamp > sh.exported})
		}
	}
}

func (sh *shard) addVoided(in voided) {
	if in.entry.kind < cell || !in.entry.rule.IsLong() {
		return
	}
	switch i := slices.IndexFunc(sh.voided, func(v voided) bool { return v.key == in.key && v.entry.compare(&in.entry) == 0 }); {
	case i >= 0:
		if in.entry.replaces(&sh.voided[i].entry) {
			sh.voided[i] = in
		}
	case len(sh.voided) < maxVoided:
		sh.voided = append(sh.voided, in)
	case in.listed:
		if sh.voided[0].listed {
			sh.unwritten++
		}
		sh.voided = append(slices.Delete(sh.voided, 0, 1), in)
	}
}

// dropVoided frees the entries that were set aside for billing after a reset. They stay about as long as other entries, so
// that they can repair a database that has lost its latest writes.
func (n *Node) dropVoided(now limit.Instant, sh *shard) {
	if s := n.stored.Load(); s != nil {
		before := max(s.Pool, now.Add(-maxOutage)).Add(-repairTime)
		sh.voided = slices.DeleteFunc(sh.voided, func(v voided) bool { return v.voidedAt.Add(v.entry.rule.keptFor()) < before })
	}
}

// billed reports whether a record has usage that a database bills.
func (rs entries) billed() bool {
	last := len(rs) - 1
	return last >= 0 && rs[last].kind >= cell && rs[last].rule.IsLong()
}

// storedUntil returns the time to use in place of now when deciding whether the entries of a record are old enough to go. It
// lags for a billed record, because the database must get the entries before a checkpoint replaces them. The checkpoint must
// also wait for the entries of other pools, or it would hide them.
func (n *Node) storedUntil(now limit.Instant, r *record) limit.Instant {
	s := n.stored.Load()
	if s == nil || !r.entries.billed() || len(r.entries) > maxUnstoredEntries {
		return now
	}
	until := s.Pool
	if s.GlobalLimits[r.entries[len(r.entries)-1].rule.Limit] {
		until = min(until, s.Global)
	}
	return min(max(until, now.Add(-maxOutage)), now).Add(-repairTime)
}

// noteUnwritten counts a possible loss of billed usage for the statistics. That applies when the owner has to drop old entries
// while the database is behind, because the record has grown too large or the outage has lasted too long.
func (n *Node) noteUnwritten(now limit.Instant, sh *shard, r *record) {
	s := n.stored.Load()
	if s == nil || !r.entries.billed() || !n.view.Load().owns(r.key) {
		return
	}
	outageIsTooLong := s.Pool != 0 && now.Sub(s.Pool) > maxOutage
	forced := outageIsTooLong || len(r.entries) > maxUnstoredEntries
	if s.Behind && forced {
		sh.unwritten++
	}
}

// Unwritten returns how many times this node has dropped entries that may not have been written to the database.
func (n *Node) Unwritten() (count uint64) {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		count += sh.unwritten
		sh.mu.Unlock()
	}
	return count
}
