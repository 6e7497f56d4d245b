package account

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// SetPool sets the number of nodes that share the counters, including this one. Below 2 nothing
// is shared. Delay is the time from a request on one node until the others know its usage.
func (s *Store) SetPool(nodes int, delay limit.Span) {
	s.base.mu.Lock()
	defer s.base.mu.Unlock()
	s.wasAlone = s.wasAlone || s.base.nodes == 1
	s.base.nodes = nodes
	s.base.delay = delay
	s.renewRules()
}

// Leave prepares the store for the end of this node: from now on, the node reports every token it
// uses.
func (s *Store) Leave() {
	s.base.mu.Lock()
	defer s.base.mu.Unlock()
	s.base.leaving = true
	s.renewRules()
}

// renewRules computes the sharing rules of all meters again. base.mu must be held.
func (s *Store) renewRules() {
	old := s.meters.Load()
	next := &meterTable{rows: append([]meterRow(nil), old.rows...), refs: old.refs}
	for i := range next.rows {
		if row := &next.rows[i]; row.params != nil {
			row.rule = s.base.rule(row)
		}
	}
	s.meters.Store(next)
}

// Rule returns the parameters and the sharing rule of a meter.
func (s *Store) Rule(ref Ref) (*decide.Params, *estimate.Rule) {
	row := &s.meters.Load().rows[ref]
	return row.params, &row.rule
}

// Local reports whether the counters of a meter are private to this node, see Meter.Local.
func (s *Store) Local(ref Ref) bool { return s.meters.Load().rows[ref].perNode }

// Shared returns the number of shared counters.
func (s *Store) Shared() int { return int(s.shared.Load()) }

// Changed calls f for at most max shared counters that had requests since the last call. If f
// returns false, the counter is no longer shared. f runs under a lock and must be short.
func (s *Store) Changed(now limit.Instant, max int, f func(*estimate.Counter) bool) {
	rows := s.meters.Load().rows
	s.awake.Store(false)
	for i := s.changed.next(0); i >= 0 && max > 0; i = s.changed.next(i + 1) {
		sh := &s.shards[i]
		sh.mu.Lock()
		n := min(max, len(sh.changed))
		for _, slot := range sh.changed[:n] {
			e := sh.at(slot)
			e.meter &^= changedBit
			if !e.key.IsZero() && e.shared() {
				s.visit(sh, rows, now, e, f)
			}
		}
		max -= n
		sh.changed = append(sh.changed[:0], sh.changed[n:]...)
		if len(sh.changed) == 0 {
			s.changed.unset(i)
		}
		sh.mu.Unlock()
	}
}

// Sweep calls f for the shared counters whose next check is due, or for all of them. It examines
// at most max counters, and the next call continues after them. If f returns false, the counter
// is no longer shared. Sweep must not be called concurrently.
func (s *Store) Sweep(now limit.Instant, max int, all bool, f func(*estimate.Counter) bool) {
	rows := s.meters.Load().rows
	ms := millis(now)
	max = min(max, s.Shared())
	for range 2 {
		for i := s.sharing.next(s.sweep.shard); i >= 0; i = s.sharing.next(i + 1) {
			if i != s.sweep.shard {
				s.sweep.shard = i
				s.sweep.place = 0
			}
			sh := &s.shards[i]
			sh.mu.Lock()
			for ; s.sweep.place < sh.estimates.places && max > 0; s.sweep.place++ {
				max--
				if !all && int32(sh.estimates.nextChecks[s.sweep.place]-ms) > 0 {
					continue
				}
				if slot := sh.estimates.at(s.sweep.place + 1).slot; slot != none {
					s.visit(sh, rows, now, sh.at(slot), f)
				}
			}
			sh.mu.Unlock()
			if max <= 0 {
				return
			}
		}
		s.sweep.shard = 0
		s.sweep.place = 0
	}
}

// With shares the counter of a key and a meter, and calls f for it. If the counter is missing,
// With creates it, or returns false if create is false. f runs under a lock and must be short.
func (s *Store) With(now limit.Instant, key limit.Key, ref Ref, create bool, f func(*estimate.Counter)) bool {
	rows := s.meters.Load().rows
	if paramsOf(rows, ref) == nil {
		return false
	}
	sh := &s.shards[s.shardOf(key)]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	slot, e := sh.lookup(key)
	switch {
	case e != nil:
		e.rescale(sh, rows, now, ref)
	case create:
		slot, e = s.create(sh, now, key, ref, decide.State{})
	default:
		return false
	}
	if !e.shared() {
		e.settleUnreported(rows[ref].params, now)
		s.startSharing(sh, now, slot, e, &rows[ref].rule)
	}
	s.visit(sh, rows, now, e, func(c *estimate.Counter) bool { f(c); return true })
	return true
}

// Raise gives a counter a state if more of it is used, and tells the owner. Unlike a charge, it is safe to repeat at
// several nodes.
func (s *Store) Raise(now limit.Instant, key limit.Key, ref Ref, state decide.State) {
	rows := s.meters.Load().rows
	p, r := rulesOf(rows, ref)
	if p == nil {
		return
	}
	sh := &s.shards[s.shardOf(key)]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	slot, e := sh.lookup(key)
	if e == nil {
		slot, e = s.create(sh, now, key, ref, decide.State{})
	}
	e.rescale(sh, rows, now, ref)
	if !e.shared() && !r.Alone() && s.mayShare(now, e) {
		e.settleUnreported(p, now)
		s.startSharing(sh, now, slot, e, r)
	}
	if e.shared() {
		s.markChanged(sh, slot, e)
		s.visit(sh, rows, now, e, func(c *estimate.Counter) bool { c.Raise(now, state); return true })
	} else if p.Level(state, now) < p.Level(e.state, now) {
		e.state = state
	}
	s.noteLevel(sh, e)
}

// visit calls f for one shared counter.
func (s *Store) visit(sh *shard, rows []meterRow, now limit.Instant, e *entry, f func(*estimate.Counter) bool) {
	ref := e.ref()
	if paramsOf(rows, ref) == nil {
		s.stopSharing(sh, nil, now, e)
		return
	}
	if rows[ref].retired != 0 { // other nodes must get the level of the limit in force
		if current, ok := s.Ref(rows[ref].id.limit, rows[ref].id.variant); ok && paramsOf(rows, current) != nil {
			e.rescale(sh, rows, now, current)
			ref = current
		}
	}
	row := &rows[ref]
	place := e.place()
	c := &s.visited[sh.number] // reused, because a new one for each call would be garbage
	*c = estimate.Counter{
		ID:     estimate.ID{Key: e.key, Limit: row.id.limit, Variant: row.id.variant},
		Params: row.params, Rule: &row.rule, State: &e.state, Estimate: &sh.estimates.at(place).Estimate,
	}
	if !f(c) || row.rule.Alone() {
		s.stopSharing(sh, c, now, e)
		return
	}
	sh.estimates.nextChecks[place-1] = millis(max(c.NextCheck, c.Look, now))
}

// usedPart is the part of the burst from which on a counter is shared when a second node joins.
// The new node assumes that all counters it has no report of are full.
const usedPart = .25

// Flush begins to share the counters that have unreported usage. After the node was alone, these
// are also all counters with at least usedPart of their burst used, and those with usage of an
// earlier pool, whose ledgers are gone. It examines at most max counters, and the next call
// continues after them. It returns true when it has examined all. Flush must not be called
// concurrently.
func (s *Store) Flush(now limit.Instant, max int) bool {
	rows := s.meters.Load().rows
	for ; s.flush.shard < len(s.shards); s.flush.shard, s.flush.place = s.flush.shard+1, 0 {
		sh := &s.shards[s.flush.shard]
		sh.mu.Lock()
		for ; s.flush.place < sh.slots && max > 0; s.flush.place++ {
			max--
			s.flushSlot(sh, rows, now, s.flush.place)
		}
		more := s.flush.place < sh.slots
		sh.mu.Unlock()
		if more {
			return false
		}
	}
	s.flush.shard = 0
	s.wasAlone = false
	return true
}

// flushSlot is Flush for one slot.
func (s *Store) flushSlot(sh *shard, rows []meterRow, now limit.Instant, slot uint32) {
	e := sh.at(slot)
	p, r := rulesOf(rows, e.ref())
	if e.key.IsZero() || e.shared() || p == nil || r.Alone() {
		return
	}
	e.settleUnreported(p, now)
	used := int64(p.Used(e.state, now))
	needsLedger := s.wasAlone && (float64(used) >= usedPart*float64(p.Burst()) || used > e.used()) && s.mayShare(now, e)
	if e.unreported < 1 && !needsLedger {
		return
	}
	if l := s.startSharing(sh, now, slot, e, r); needsLedger {
		l.ReportAgain()
	}
	s.markChanged(sh, slot, e)
}

// Withdraw removes the counters for which leaves returns true, because another protocol counts them from now on.
// It passes their states to f, which runs under a lock.
func (s *Store) Withdraw(now limit.Instant, leaves func(limit uint64, variant uint16) bool, f func(estimate.ID, *decide.Params, decide.State)) {
	rows := s.meters.Load().rows
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		for slot := range sh.slots {
			e := sh.at(slot)
			if e.key.IsZero() || paramsOf(rows, e.ref()) == nil || !leaves(rows[e.ref()].id.limit, rows[e.ref()].id.variant) {
				continue
			}
			row := &rows[e.ref()]
			f(estimate.ID{Key: e.key, Limit: row.id.limit, Variant: row.id.variant}, row.params, e.state)
			s.remove(sh, now, slot)
		}
		sh.mu.Unlock()
	}
}
