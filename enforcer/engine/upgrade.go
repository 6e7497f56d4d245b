package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// This file decides which limits have records, and moves their counters when that changes. A limit gets or
// loses its records with a new policy. And while a node of an earlier release is in the pool, no limit has any.
// Only bans stay records then, which the other nodes share among themselves.

const (
	// cutOverDelay is how long after the last node of an earlier release the pool begins to record. It must be
	// above the time in which all nodes notice, and above the 2 s that record.Node.Raise looks back.
	cutOverDelay = 2500 * limit.Millisecond

	// missingOldTime is how long an unreachable node of an earlier release delays that. Smaller: its usage may
	// count twice when it returns.
	missingOldTime = 10 * limit.Minute
)

// upgrade is the progress of a pool with nodes of earlier releases.
type upgrade struct {
	mixed     bool
	old       []limit.NodeID // the nodes of earlier releases that are in the view
	reachable bool           // one of them
	reachedAt limit.Instant  // when one was last reachable
	cutOverAt limit.Instant
	preparing bool   // the cut-over is near, so long limits report every token to their owners
	changes   uint64 // of the limits with records

	quietUntil limit.Instant // until then, late messages of package gossip about limits with records are ignored
}

// meterID identifies a policy.Meter.
type meterID struct {
	limit   uint64
	variant uint16
}

// see notes the releases in a new view.
func (u *upgrade) see(now limit.Instant, v *pool.View) {
	if u.reachable {
		u.reachedAt = now
	}
	known := u.old
	u.old, u.reachable = nil, false
	for _, p := range v.Peers {
		if p.Revision < record.Revision && (p.Reachable || slices.Contains(known, p.Name)) { // else its release is unknown
			u.old, u.reachable = append(u.old, p.Name), u.reachable || p.Reachable
		}
	}
	switch {
	case u.reachable || v.Minority:
		u.cutOverAt = limit.Never
	case len(u.old) > 0:
		u.cutOverAt = u.reachedAt.Add(missingOldTime)
	default:
		u.cutOverAt = min(u.cutOverAt, now.Add(cutOverDelay))
	}
}

// updateViewLocked passes the present view to the protocols.
func (e *Engine) updateViewLocked(now limit.Instant) {
	u, v := &e.upgrade, e.gossip.PoolView()
	if v != e.protocols.view {
		u.see(now, v)
	}
	if mixed := u.reachable || u.mixed && now < u.cutOverAt; mixed != u.mixed {
		e.setMixedLocked(now, mixed)
	}
	if preparing := u.mixed && u.cutOverAt.Sub(now) <= cutOverDelay; preparing && !u.preparing {
		u.preparing = true
		e.store.ReportAll(record.Covers)
		e.gossip.ReportUsage()
	} else if !preparing && u.preparing {
		u.preparing = false
		e.store.ReportAll(nil)
	}
	if e.protocols.setView(now, v); e.records.Len() > 0 { // such as imported ones, which no policy needs
		e.protocols.start(now, record.Version)
	}
}

// viewOfRecords returns the nodes that share records. In a mixed pool, records stay at their writers unless a limit has a ban.
func (e *Engine) viewOfRecords(v *pool.View) *pool.View {
	if !e.upgrade.mixed {
		return v
	}
	peers := slices.DeleteFunc(slices.Clone(v.Peers), func(m pool.Member) bool { return m.Revision < record.Revision })
	if e.rules.Load().bans == nil || len(peers) == 0 {
		return pool.Alone()
	}
	return &pool.View{Self: v.Self, Peers: peers, SeedTag: v.SeedTag, Expected: v.Expected - len(v.Peers) + len(peers), Minority: v.Minority}
}

// followPeerLocked begins to record because a peer sends records, unless this node still reaches an earlier release.
func (e *Engine) followPeerLocked(now limit.Instant) {
	switch u := &e.upgrade; {
	case !u.mixed || u.reachable:
	case e.rules.Load().bans != nil: // the peer may only be sharing bans, so the pool needs its usual time
		u.cutOverAt = min(u.cutOverAt, now.Add(cutOverDelay))
	default:
		e.setMixedLocked(now, false)
	}
}

func (e *Engine) setMixedLocked(now limit.Instant, mixed bool) {
	e.upgrade.mixed = mixed
	if rules := *e.rules.Load(); rules.snapshot != nil {
		e.setRulesLocked(now, &rules)
		e.startProtocolsLocked(now, &rules)
	}
	e.showViewToRecordsLocked(now)
}

func (e *Engine) showViewToRecordsLocked(now limit.Instant) {
	if p := e.protocols.find(record.Version); p.running {
		p.SetView(now, e.gossip.PoolView())
	}
}

// setRulesLocked chooses the backend of each meter, and puts the rules in force.
func (e *Engine) setRulesLocked(now limit.Instant, rules *ruleset) {
	old, meters := e.rules.Load(), rules.snapshot.Meters
	records := rules.snapshot.Records()
	rules.recordRules, rules.recordRuleOf, rules.kinds, rules.plain = make([]*record.Rule, len(meters)), map[meterID]*record.Rule{}, nil, nil
	for i := range meters {
		m := &meters[i]
		if records[m.Limit].Kept && !e.upgrade.mixed {
			rules.recordRules[i] = record.NewRule(m.Limit, m.Variant, m.Params, m.Sharing == policy.Exact)
			rules.recordRuleOf[meterID{m.Limit, m.Variant}] = rules.recordRules[i]
		}
		k := rules.kindOf(m)
		rules.kinds, rules.plain = append(rules.kinds, k), append(rules.plain, k == inStore && m.Fair == nil && rules.bans[m.Limit] == nil && !m.Waits)
	}
	rules.recording = !e.upgrade.mixed
	e.costs.setLimits(rules.snapshot)
	e.setNamedLimitsLocked(now, rules)
	e.switchRulesLocked(now, old, rules)
	if e.upgrade.mixed && (old.bans == nil) != (rules.bans == nil) {
		e.showViewToRecordsLocked(now)
	}
}

// switchRulesLocked puts new rules in force, and moves the counters of the limits that get or lose their records.
func (e *Engine) switchRulesLocked(now limit.Instant, old, rules *ruleset) {
	changes := func(from, to *ruleset) (of func(uint64, uint16) bool, ofAny bool) {
		of = func(id uint64, variant uint16) bool { return to.records(id, variant) && !from.records(id, variant) }
		return of, to.recording && !from.recording || slices.ContainsFunc(rules.snapshot.Meters, func(m policy.Meter) bool { return of(m.Limit, 0) })
	}
	ends, anyEnds := changes(rules, old)
	if rules.holdsMovedAt = old.holdsMovedAt; anyEnds {
		rules.holdsMovedAt = now
	}
	// With the same meters, the store can get its counters first. Then no request finds a full one.
	storeFirst := anyEnds && old.snapshot == rules.snapshot
	if storeFirst {
		e.endRecordingLocked(now, ends, false)
	}
	e.lease.SetAdopting(anyEnds)
	defer e.lease.SetAdopting(false)
	e.rules.Store(rules)
	if begins, ok := changes(old, rules); ok {
		e.beginRecordingLocked(now, begins)
		if old.snapshot != nil { // after a start, such messages come from a rollback, and must count
			e.upgrade.quietUntil = now.Add(cutOverDelay)
		}
	}
	if anyEnds && !storeFirst {
		e.endRecordingLocked(now, ends, false)
	}
	if anyEnds {
		e.lease.UpdateRules(now)
		e.endRecordingLocked(now, ends, true)
		e.moveHoldsLocked(now, ends)
	}
}

// recordRule returns the rule for the records of a meter, or nil if it has none.
func (rules *ruleset) recordRule(m *policy.Meter) *record.Rule {
	return rules.recordRuleOf[meterID{m.Limit, m.Variant}]
}

// records reports whether the limit of a meter has records. The limit may be one that callers send.
func (rules *ruleset) records(id uint64, variant uint16) bool {
	if r, sent := rateByID(id, variant); sent {
		return rules.recording && r.isLong()
	}
	return rules.recordRuleOf[meterID{id, 0}] != nil
}

// beginRecordingLocked moves the counters of some limits into records.
func (e *Engine) beginRecordingLocked(now limit.Instant, begins func(limit uint64, variant uint16) bool) {
	e.upgrade.changes, e.upgrade.quietUntil = e.upgrade.changes+1, 0
	e.records.CloseCells(now)
	rules := map[*decide.Params]*record.Rule{}
	raise := func(id estimate.ID, p *decide.Params, s decide.State) {
		if rules[p] == nil {
			current := e.RecordRule(id.Limit, 0) // nil for a limit that callers send
			rules[p] = record.NewRule(id.Limit, id.Variant, *p, current != nil && current.Exact)
		}
		e.records.Raise(now, id.Key, rules[p], s)
	}
	e.gossip.Withdraw(now, begins, raise)
	e.store.Withdraw(now, begins, raise)
	e.lease.UpdateRules(now)
}

// endRecordingLocked charges what the records of some limits have counted to counters without records: either to
// those with sharing Exact, or to the others. A node that is just starting finds those counters in the pool.
func (e *Engine) endRecordingLocked(now limit.Instant, ends func(limit uint64, variant uint16) bool, exact bool) {
	if exact && !e.rules.Load().mayWait {
		return
	}
	// Nodes get a new policy at different times. So none waits for the owner of the record: each continues with its copy.
	joined, byCopies := e.gossip.Joined(), !exact && !e.upgrade.mixed
	for s := range e.records.AllOf(now, func(id uint64) bool { return id == 0 || ends(id, 0) }) {
		// A backup does too: its owner's copy of the ledger may have arrived before the policy, and so is in the record.
		if !s.Owned && !byCopies && (!exact || !s.Kept) || !joined && !s.Written || !ends(s.Rule.Limit, s.Rule.Variant) {
			continue
		}
		id, ref, ok := e.successorLocked(now, s.Key, s.Rule)
		m := e.rules.Load().byRef[ref] // nil for a limit that callers send
		if !ok || exact != (m != nil && m.Sharing == policy.Exact) {
			continue
		}
		params, _ := e.store.Rule(ref)
		switch state := decide.Rescale(s.State, now, &s.Rule.Params, params); {
		case exact:
			e.lease.Adopt(now, id, &m.Params, state)
		case byCopies:
			e.store.Raise(now, id.Key, ref, state)
		default:
			storeBackend{e.store}.adjust(now, counter{ID: id, ref: ref}, params.Used(state, now), restored)
		}
	}
}

// successorLocked returns the counter that continues a record. It returns false if no counter does.
func (e *Engine) successorLocked(now limit.Instant, key limit.Key, rule *record.Rule) (estimate.ID, account.Ref, bool) {
	id, ref, ok := e.currentMeterLocked(estimate.ID{Key: key, Limit: rule.Limit, Variant: rule.Variant})
	if r, sent := rateByID(id.Limit, id.Variant); sent {
		ref, ok = e.addCallerMeterLocked(now, r)
	}
	m := e.rules.Load().byRef[ref]
	return id, ref, ok && (m == nil || !m.InFlight && m.Fair == nil)
}
