package account

import (
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// Meter is one way to count the clients of a limit. Limit and Variant identify it on all
// enforcers.
type Meter struct {
	Limit   uint64 // identity of the limit
	Variant uint16 // one of the rates of the limit
	Params  decide.Params

	// Local makes the counters of this meter private to this node: they are never shared.
	Local bool

	// Cautious means that this node grants a new client only its share of the burst, until the
	// owner of the counter has answered (firstBurst: Share).
	Cautious bool

	// AsksOwner means that the owner of a counter approves its requests, as for a small limit.
	AsksOwner bool

	// ByKnownUsage means that no forecast denies a client that is within its limit, even at a fast rate.
	ByKnownUsage bool

	// RefusesRefunds means that only the tokens of reservations can return early.
	RefusesRefunds bool
}

// Ref identifies a Meter of a Store. After SetMeters has removed the Meter, the Ref stays valid
// for a minute, for requests that began before.
type Ref uint32

const refGrace = limit.Minute

// meterTable has all meters. It is never changed, only replaced.
type meterTable struct {
	rows []meterRow // by Ref
	refs map[meterID]Ref
}

type meterID struct {
	limit   uint64
	variant uint16
}

// meterRow is a meter. It stays after the meter was removed until its counters are idle. Params
// is nil in a free row.
type meterRow struct {
	id        meterID
	params    *decide.Params
	perNode   bool
	cautious  bool
	asksOwner bool
	known     bool // see Meter.ByKnownUsage
	noRefunds bool // see Meter.RefusesRefunds
	kept      bool // see Own
	rule      estimate.Rule
	price     float64       // see SetPrices
	retired   limit.Instant // when the meter was removed, or 0

	counters, estimates *memquota.Limit
}

// is reports whether the row has the settings of m.
func (row *meterRow) is(m *Meter) bool {
	sharesAlike := row.perNode == m.Local && row.cautious == m.Cautious && row.asksOwner == m.AsksOwner && row.known == m.ByKnownUsage
	return *row.params == m.Params && sharesAlike && row.noRefunds == m.RefusesRefunds
}

// usageBase keeps the usage of removed meters whose limit still has other meters. Its mutex also
// serializes changes of the meter table.
type usageBase struct {
	mu    sync.Mutex
	total map[uint64]Usage // by limit; Active is 0

	nodes   int // that share the counters, including this one
	delay   limit.Span
	leaving bool
}

// rule returns how the counters of a row are shared. mu must be held.
func (b *usageBase) rule(row *meterRow) estimate.Rule {
	if row.perNode {
		return estimate.Rule{}
	}
	r := estimate.NewPricedRule(row.params, b.nodes, b.delay, row.cautious, row.price)
	if row.asksOwner && !r.Alone() {
		r = estimate.Approved(r)
	}
	if row.known && !r.Alone() {
		r = estimate.ByKnownUsage(r)
	}
	if row.noRefunds && !r.Alone() {
		r = estimate.WithoutRefunds(r)
	}
	if b.leaving && !r.Alone() {
		r = r.Leaving()
	}
	return r
}

// SetMeters replaces the meters and returns a Ref for each. When the rate of a meter changes,
// each counter is rescaled at its next use: the tokens that its client has used stay used.
// Counters of removed meters stay until they are idle.
func (s *Store) SetMeters(now limit.Instant, meters []Meter) []Ref {
	s.base.mu.Lock()
	defer s.base.mu.Unlock()
	old := s.meters.Load()
	next := &meterTable{rows: append([]meterRow(nil), old.rows...), refs: make(map[meterID]Ref, len(meters))}
	kept := make([]bool, len(next.rows))
	refs := make([]Ref, len(meters))
	var added []int
	for i := range meters {
		id := meterID{meters[i].Limit, meters[i].Variant}
		if ref, ok := old.refs[id]; ok && old.rows[ref].is(&meters[i]) {
			refs[i] = ref
			next.refs[id] = ref
			kept[ref] = true
		} else {
			added = append(added, i)
		}
	}
	for ref := range next.rows {
		if row := &next.rows[ref]; !kept[ref] && row.params != nil && row.retired == 0 {
			row.retired = max(1, now)
		}
	}
	s.freeRows(now, next)
	free := 0
	for _, i := range added {
		for free < len(next.rows) && next.rows[free].params != nil {
			free++
		}
		if free == len(next.rows) {
			next.rows = append(next.rows, meterRow{})
		}
		id := meterID{meters[i].Limit, meters[i].Variant}
		params := meters[i].Params
		row := &next.rows[free]
		*row = meterRow{
			id: id, params: &params, perNode: meters[i].Local, cautious: meters[i].Cautious, asksOwner: meters[i].AsksOwner,
			known: meters[i].ByKnownUsage, noRefunds: meters[i].RefusesRefunds, kept: s.keepsOwn && estimate.IsStored(&params),
		}
		row.rule = s.base.rule(row)
		row.counters, row.estimates = s.counters.Of(id.limit, id.variant), s.estimates.Of(id.limit, id.variant)
		refs[i], next.refs[id] = Ref(free), Ref(free)
	}
	s.meters.Store(next)
	return refs
}

// Renumber says under which variants the counters of removed meters continue. Call it after SetMeters.
func (s *Store) Renumber(newVariant func(limit uint64, variant uint16) uint16) {
	s.base.mu.Lock()
	defer s.base.mu.Unlock()
	old := s.meters.Load()
	next := &meterTable{rows: slices.Clone(old.rows), refs: old.refs}
	for i := range next.rows {
		if row := &next.rows[i]; row.retired != 0 {
			row.id.variant = newVariant(row.id.limit, row.id.variant)
		}
	}
	s.meters.Store(next)
}

// SetPrices says what one token usually takes from the counters of some meters, see Charge.SetPrice.
// The sharing needs only a rough value, so the store ignores small changes.
func (s *Store) SetPrices(prices iter.Seq2[Ref, float64]) {
	const step = 1.25
	s.base.mu.Lock()
	defer s.base.mu.Unlock()
	old := s.meters.Load()
	next := old
	for ref, price := range prices {
		if change := max(1, price) / max(1, old.rows[ref].price); change < step && change > 1/step {
			continue
		}
		if next == old {
			next = &meterTable{rows: slices.Clone(old.rows), refs: old.refs}
		}
		row := &next.rows[ref]
		row.price = price
		row.rule = s.base.rule(row)
	}
	s.meters.Store(next)
}

// freeRows frees the rows of removed meters that no request can use any more. It keeps their
// usage if their limit has another row.
func (s *Store) freeRows(now limit.Instant, t *meterTable) {
	usage := s.usageByRef()
	inUse := map[uint64]bool{}
	for ref := range t.rows {
		row := &t.rows[ref]
		if row.params == nil {
			continue
		}
		idle := ref >= len(usage) || usage[ref].Active == 0
		if row.retired == 0 || !idle || now.Sub(row.retired) < refGrace {
			inUse[row.id.limit] = true
			continue
		}
		if s.base.total == nil {
			s.base.total = map[uint64]Usage{}
		}
		total := s.base.total[row.id.limit]
		total.add(s.takeUsage(Ref(ref)))
		s.base.total[row.id.limit] = total
		*row = meterRow{}
	}
	for id := range s.base.total {
		if !inUse[id] {
			delete(s.base.total, id)
		}
	}
}

// Ref returns the meter of a variant of a limit. It returns false if no such meter.
func (s *Store) Ref(id uint64, variant uint16) (Ref, bool) {
	ref, ok := s.meters.Load().refs[meterID{id, variant}]
	return ref, ok
}

// Usage calls f with the usage of each limit.
func (s *Store) Usage(f func(limit uint64, u Usage)) {
	s.base.mu.Lock()
	defer s.base.mu.Unlock()
	totals := make(map[uint64]Usage, len(s.base.total))
	maps.Copy(totals, s.base.total)
	rows := s.meters.Load().rows
	for ref, u := range s.usageByRef() {
		if ref < len(rows) && rows[ref].params != nil {
			total := totals[rows[ref].id.limit]
			total.add(u)
			totals[rows[ref].id.limit] = total
		}
	}
	for id, u := range totals {
		f(id, u)
	}
}

// TallyCall counts the tokens of a request that was decided without a counter. It also counts the
// request if call is true.
func (s *Store) TallyCall(ref Ref, admitted bool, cost limit.Amount, call bool) {
	sh := &s.shards[int(ref)%len(s.shards)]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.usage.of(ref).count(admitted, cost, call)
}
