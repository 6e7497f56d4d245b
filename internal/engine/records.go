package engine

import (
	"errors"

	"github.com/sluice-dev/sluice/internal/engine/internal/callerrate"
	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Records returns the usage records of this node. Call only the methods that are safe for concurrent use.
func (e *core) Records() *record.Node { return e.records }

// RecordingsBegun returns a number that increases whenever a limit starts using records.
func (e Storage) RecordingsBegun() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.recordingsBegun
}

// SettleTicket replaces a ticket's estimate with the real cost. Only the first settlement counts. The returned Query is done
// when a second node has the receipt. Check MayHaveMoved first.
func (e *core) SettleTicket(now limit.Instant, t *record.Ticket, cost limit.Amount, w record.Waiter) *record.Query {
	q, isNew := e.records.Settle(now, t, cost, w)
	rule := t.Rule()
	e.lease.Refresh(t.Key)
	if !isNew || rule.OnlyBills() {
		return q
	}
	if cost < t.Estimate() {
		e.backends.refundApproved(now, e.meters.counterOf(t.Key, rule), t.Estimate()-cost, rule)
	}
	if ref, ok := e.store.Ref(rule.Limit, 0); ok && e.meters.rules().Records(rule.Limit, 0) {
		e.store.TallyCall(ref, true, cost-t.Estimate(), false)
		// A cost that equals the estimate may just be the estimate left in place, which says nothing about real costs.
		if cost > 0 && cost != t.Estimate() {
			e.costs.Observe(rule.Limit, cost)
		}
	}
	return q
}

// RecordRule returns the rule for the records of one variant of limit id. It returns nil if there is no such variant, or if
// the limit has no records now.
func (e *core) RecordRule(id uint64, variant uint16) *record.Rule {
	return e.meters.recordRule(id, variant)
}

// RateNamed returns the quota encoded in a limit's ID and variant. Only limits that callers send in requests are encoded this
// way. RateNamed returns false for all others.
func RateNamed(id uint64, variant uint16) (request.Quota, bool) {
	r, ok := callerrate.ByID(id, variant)
	if !ok {
		return request.Quota{}, false
	}
	m, err := r.Meter()
	p := &m.Params
	return request.Quota{Requests: p.Requests(), Burst: p.Burst(), Per: p.Per(), Calendar: p.Calendar().String()}, err == nil
}

// MergeStoredRecords merges encoded entries from a database into the records. Their keys were hashed with seed. The call
// returns ErrOtherSeed if the pool cannot use them, and record.ErrMalformed for invalid bytes.
func (e Storage) MergeStoredRecords(now limit.Instant, seed match.Seed, entries []byte) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.acceptRecordsLocked(now, seed); err != nil {
		return err
	}
	return e.records.MergeStored(now, entries)
}

// NoteStoredRecords tells the node that the pool has read all of the database's records for a hash seed, so the counts of long
// limits are known again (see record.Node.Lacking). It does nothing if the pool now uses another seed.
func (e Storage) NoteStoredRecords(seed match.Seed) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if seed == e.gossip.Seed().Value {
		e.records.SetLacking(false)
	}
}

// GlobalLimits returns the IDs of the limits with scope Global, and those of their bans.
func (e Storage) GlobalLimits() map[uint64]bool {
	ids := map[uint64]bool{}
	rules := e.meters.rules()
	if rules.Snapshot == nil {
		return ids
	}
	for i := range rules.Snapshot.Meters {
		if m := &rules.Snapshot.Meters[i]; m.Global {
			ids[m.Limit] = true
			if m.Ban > 0 {
				ids[record.BanID(m.Limit)] = true
			}
		}
	}
	return ids
}

// Name tells which client a hashed key stands for. It has the Key of a counter, the ID of its Limit, and the Parts that were
// hashed. A part may have any bytes. If it had more than 255, it is cut and ends in "…".
type Name = names.Name

// minNames is the smallest size of the table of names, which takes about 10 MB when it is full. Smaller: a flood evicts
// names before the database has them.
const minNames = 100_000

// Names returns the table of readable client names for limits with keyVisibility: Plain, or nil without Options.KeepNames. The
// names are collected there to be sent to the database, or from a guest to its host.
func (e *core) Names() *names.Table {
	if !e.keepsNames {
		return nil
	}
	return e.names
}

// keepNames adds the new names of a decided request to the table. It skips the clients of a denied request that have no usage.
func (e *core) keepNames(s *scratch, ans *request.Answer, waits bool) {
	s.names.Commit(func(key limit.Key) bool {
		return !waits && (ans.Outcome != request.Denied || e.records.HasEntries(key))
	})
}

// ErrOtherSeed is why a pool takes no records from a backup.
var ErrOtherSeed = errors.New("the pool hashes its keys with another seed than the backup: restore it again")

// Members is the pool as one node sees it.
type Members struct {
	Self     pool.Member
	Peers    []pool.Member // do not change them
	Expected int           // nodes that the pool should have, with guests
	Minority bool
	Table    *ring.Table

	MovingRecords bool // this node may still lack records, or is sending some to their new keepers
}

// Members returns the present view of the pool.
func (e *core) Members() Members {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.protocols.view
	return Members{Self: v.Self, Peers: v.Peers, Expected: v.Expected, Minority: v.Minority, Table: v.Table(), MovingRecords: e.records.HandingOver()}
}

// AdoptSeed makes the pool use the hash seed of a backup file, so that the keys in that file match their clients again. If the
// seed is new, all nodes delete their counters, records and holds.
func (e Storage) AdoptSeed(now limit.Instant, seed match.Seed) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.AdoptSeed(now, seed)
	e.updateViewLocked(now)
	e.requestTick()
}

// RestoreRecords merges encoded entries from a backup file into the records, and returns how many records gained something
// new. A large record may count more than once. seed is the hash seed of their keys. The pool keeps the entries even if their
// policies arrive later.
func (e Storage) RestoreRecords(now limit.Instant, seed match.Seed, entries []byte) (changed int, err error) {
	e.mu.Lock() // the seed must not change meanwhile
	defer e.mu.Unlock()
	if err := e.acceptRecordsLocked(now, seed); err != nil {
		return 0, err
	}
	return e.records.Restore(now, entries)
}

// NoteRestore says that the running pool has got back counts that it lacked, from a backup or from restored Secrets.
func (e Storage) NoteRestore(now limit.Instant) { e.restoredAt.Store(int64(now)) }

// RestoredAt returns the time of the last Storage.NoteRestore, or 0.
func (e Inspector) RestoredAt() limit.Instant { return limit.Instant(e.restoredAt.Load()) }

// acceptRecordsLocked checks that the pool can use entries from a database or a backup, and starts the record protocol. It
// fails if the entries have another hash seed.
func (e *core) acceptRecordsLocked(now limit.Instant, seed match.Seed) error {
	if seed != e.gossip.Seed().Value {
		return ErrOtherSeed
	}
	e.protocols.start(now, record.Version)
	return nil
}
