package memquota

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
)

// CallerFlag marks the variant of a limit that a caller has sent.
const CallerFlag = 1 << 15

// Plan knows the claim of each limit in force, and passes it on to its tables. The zero value has no tables.
type Plan struct {
	mu     sync.Mutex
	tables []*Table
	claims map[uint64]Claim
}

// NewTable returns an empty Table that follows the plan, and treats all limits of a namespace alike. Without a plan or
// before SetLimits, each limit counts as a namespace of its own.
func (p *Plan) NewTable() *Table { return p.newTable(&Table{}) }

// NewTieredTable is NewTable for a table in which longer limits give way last.
func (p *Plan) NewTieredTable() *Table { return p.newTable(&Table{tiered: true}) }

// NewGrowingTable is NewTieredTable for a table that can exceed its size, so that reserves come on top. See Table.Spares.
func (p *Plan) NewGrowingTable() *Table { return p.newTable(&Table{tiered: true, grows: true}) }

func (p *Plan) newTable(t *Table) *Table {
	t.limits = map[uint64]*Limit{}
	t.unnamed = t.add(0)
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.tables = append(p.tables, t)
		if p.claims != nil {
			t.setLimits(p.claims)
		}
	}
	return t
}

// SetLimits lists the limits in force, by their IDs. All other limits count as deleted.
func (p *Plan) SetLimits(claims map[uint64]Claim) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.claims = claims
	for _, t := range p.tables {
		t.setLimits(claims)
	}
}

// Shortage counts how often a limit lacked room.
type Shortage struct {
	Lost    uint64 // counters and holds that were evicted, or not shared, or not stored
	Refused uint64 // requests
	Last    limit.Instant
}

// Shortages returns the shortages in all tables by limit, without the limits that had none.
func (p *Plan) Shortages() map[uint64]Shortage {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[uint64]Shortage{}
	for _, t := range p.tables {
		t.mu.RLock()
		for id, l := range t.limits {
			if lost, refused := l.lost.Load(), l.refused.Load(); lost+refused > 0 {
				all[id] = Shortage{all[id].Lost + lost, all[id].Refused + refused, max(all[id].Last, limit.Instant(l.shortAt.Load()))}
			}
		}
		t.mu.RUnlock()
	}
	return all
}

// Table counts the entries that each limit has in one table. It is safe for concurrent use.
type Table struct {
	unnamed       *Limit
	tiered, grows bool

	mu     sync.RWMutex
	limits map[uint64]*Limit // a limit is added with its first entry
	plan   map[uint64]Claim  // nil before the first SetLimits
	byName map[string]*namespace

	ranking
}

// namespace is the part of a table that one namespace uses.
type namespace struct {
	inForce int64  // number of its limits, at least 1
	tiers   *tiers // nil if they all have the same one

	// As of the last ranking.
	size  atomic.Int64
	floor atomic.Int64 // its limits with this many entries give them up, if their tier does; safe if the namespace gives up none

	// Guarded by ranking.busy.
	sum, largest, used int64 // of its limits with entries
	counted            int64 // the part of sum that counts against the table's size
}

// Limit is the part of a table that one limit uses.
type Limit struct {
	id            uint64
	size          atomic.Int64
	pinned        atomic.Bool               // see Pin
	namespace     atomic.Pointer[namespace] // nil if the limit is deleted
	tier          atomic.Int64              // see Claim.tier; 0 in a table without tiers
	below         atomic.Int64              // entries of lower tiers in its namespace, as of the last ranking
	reserve       atomic.Int64              // entries that it keeps against higher tiers, as of then too
	lost, refused atomic.Uint64
	shortAt       atomic.Int64 // see Shortage.Last
}

// ID returns that of the limit, or 0 for the limits without a namespace.
func (l *Limit) ID() uint64 { return l.id }

// Add counts new entries, or removed ones if n is negative.
func (l *Limit) Add(n int) { l.size.Add(int64(n)) }

// Deleted reports whether the limit is no longer in force.
func (l *Limit) Deleted() bool { return l.namespace.Load() == nil }

// NoteLost counts a Shortage.Lost.
func (l *Limit) NoteLost(now limit.Instant) {
	l.shortAt.Store(int64(now))
	l.lost.Add(1)
}

// Pin marks a limit whose entries the owner of the table does not offer for eviction.
func (l *Limit) Pin() { l.pinned.Store(true) }

// IsPinned reports whether Pin was called.
func (l *Limit) IsPinned() bool { return l.pinned.Load() }

// NoteRefused counts a Shortage.Refused.
func (l *Limit) NoteRefused(now limit.Instant) {
	l.shortAt.Store(int64(now))
	l.refused.Add(1)
}

// Of returns the part of a limit. The ID 0 stands for entries without a limit.
func (t *Table) Of(id uint64, variant uint16) *Limit {
	if variant&CallerFlag != 0 {
		return t.unnamed
	}
	t.mu.RLock()
	l := t.limits[id]
	t.mu.RUnlock()
	if l != nil {
		return l
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l = t.limits[id]
	if l == nil {
		l = t.add(id)
	}
	return l
}

// HasDeleted reports whether the table has entries of a limit that is no longer in force.
func (t *Table) HasDeleted(id uint64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	l := t.limits[id]
	return l != nil && l.Deleted() && l.size.Load() > 0
}

// add adds a limit. mu must be held.
func (t *Table) add(id uint64) *Limit {
	l := &Limit{id: id}
	t.limits[id] = l
	t.place(id, l)
	return l
}

// place sets the namespace and the tier of a limit. mu must be held.
func (t *Table) place(id uint64, l *Limit) {
	switch claim, inForce := t.plan[id]; {
	case id == 0 || t.plan == nil:
		l.namespace.Store(newNamespace(1))
	case inForce:
		l.tier.Store(t.tierOf(claim))
		l.below.Store(0)
		l.namespace.Store(t.byName[claim.Namespace])
	default:
		l.namespace.Store(nil)
	}
}

func newNamespace(limits int64) *namespace {
	n := &namespace{inForce: limits}
	n.floor.Store(safe)
	return n
}

func (t *Table) setLimits(plan map[uint64]Claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.plan = plan
	t.byName = map[string]*namespace{}
	firstTiers := map[*namespace]int64{}
	for _, claim := range plan {
		n := t.byName[claim.Namespace]
		if n == nil {
			n = newNamespace(0)
			t.byName[claim.Namespace] = n
			firstTiers[n] = t.tierOf(claim)
		}
		n.inForce++
		if n.tiers == nil && t.tierOf(claim) != firstTiers[n] {
			n.tiers = &tiers{}
		}
	}
	for id, l := range t.limits {
		if _, returns := plan[id]; l.Deleted() && !returns && l.size.Load() == 0 {
			delete(t.limits, id)
		} else {
			t.place(id, l)
		}
	}
	t.validFor.Store(0)
}

// Each calls f for the limits with entries. f must not call the Table.
func (t *Table) Each(f func(l *Limit, entries int)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, l := range t.limits {
		if size := l.size.Load(); size > 0 {
			f(l, int(size))
		}
	}
}

// Clear sets the number of entries of all limits to zero.
func (t *Table) Clear() {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, l := range t.limits {
		l.size.Store(0)
	}
}
