package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// This file decides which limits have records, and moves their counters when that changes. A limit gets or
// loses its records with a new policy. And while a node of an earlier release is in the pool, no limit has any.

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
	e.protocols.setView(now, v)
}

// followPeerLocked begins to record because a peer does, unless this node still reaches an earlier release.
func (e *Engine) followPeerLocked(now limit.Instant) {
	if e.upgrade.mixed && !e.upgrade.reachable {
		e.setMixedLocked(now, false)
	}
}

func (e *Engine) setMixedLocked(now limit.Instant, mixed bool) {
	e.upgrade.mixed = mixed
	if rules := *e.rules.Load(); rules.snapshot != nil {
		e.setRulesLocked(now, &rules)
		e.startProtocolsLocked(now, &rules)
	}
	if p := e.protocols.find(record.Version); p.running {
		p.SetView(now, e.gossip.PoolView())
	}
}

// setRulesLocked chooses the backend of each meter, and puts the rules in force.
func (e *Engine) setRulesLocked(now limit.Instant, rules *ruleset) {
	old, meters := e.rules.Load(), rules.snapshot.Meters
	long := map[uint64]bool{} // one client may have several of a limit's rates, so all or none have records
	for i := range meters {
		m := &meters[i]
		long[m.Limit] = long[m.Limit] || record.Covers(&m.Params) && m.Sharing != policy.Local && !m.InFlight && m.Fair == nil
	}
	for i := range meters {
		if m := &meters[i]; m.Fair != nil && !m.InFlight {
			delete(long, meters[m.TotalMeter].Limit)
		}
	}
	rules.recordRules, rules.recordRuleOf, rules.kinds, rules.plain = make([]*record.Rule, len(meters)), map[meterID]*record.Rule{}, nil, nil
	for i := range meters {
		m := &meters[i]
		if long[m.Limit] && !e.upgrade.mixed {
			rules.recordRules[i] = record.NewRule(m.Limit, m.Variant, m.Params, m.Sharing == policy.Exact)
			rules.recordRuleOf[meterID{m.Limit, m.Variant}] = rules.recordRules[i]
		}
		k := rules.kindOf(m)
		rules.kinds, rules.plain = append(rules.kinds, k), append(rules.plain, k == inStore && m.Fair == nil)
	}
	e.rules.Store(rules)
	begins := func(id uint64) bool { return rules.records(id) && !old.records(id) }
	ends := func(id uint64) bool { return old.records(id) && !rules.records(id) }
	if slices.ContainsFunc(meters, func(m policy.Meter) bool { return begins(m.Limit) }) {
		e.beginRecordingLocked(now, begins)
	}
	if slices.ContainsFunc(meters, func(m policy.Meter) bool { return ends(m.Limit) }) {
		e.endRecordingLocked(now, ends)
	}
}

// recordRule returns the rule for the records of a meter, or nil if it has none.
func (rules *ruleset) recordRule(m *policy.Meter) *record.Rule {
	return rules.recordRuleOf[meterID{m.Limit, m.Variant}]
}

// records reports whether a limit has records.
func (rules *ruleset) records(id uint64) bool { return rules.recordRuleOf[meterID{id, 0}] != nil }

// beginRecordingLocked moves the counters of some limits into records.
func (e *Engine) beginRecordingLocked(now limit.Instant, begins func(limit uint64) bool) {
	e.upgrade.changes, e.upgrade.quietUntil = e.upgrade.changes+1, 0
	e.records.CloseCells(now)
	rules := map[*decide.Params]*record.Rule{}
	raise := func(id estimate.ID, p *decide.Params, s decide.State) {
		if rules[p] == nil {
			rules[p] = record.NewRule(id.Limit, id.Variant, *p, e.RecordRule(id.Limit, 0).Exact)
		}
		e.records.Raise(now, id.Key, rules[p], s)
	}
	e.gossip.Withdraw(now, begins, raise)
	e.store.Withdraw(now, begins, raise)
	e.lease.UpdateRules(now)
	e.upgrade.quietUntil = now.Add(cutOverDelay)
}

// endRecordingLocked charges what the records of some limits have counted to counters without records. A node
// that is just starting finds those counters in the pool.
func (e *Engine) endRecordingLocked(now limit.Instant, ends func(limit uint64) bool) {
	e.lease.UpdateRules(now)
	if !e.gossip.Joined() {
		return
	}
	for s := range e.records.All(now) {
		id, ref, ok := e.currentMeterLocked(estimate.ID{Key: s.Key, Limit: s.Rule.Limit, Variant: s.Rule.Variant})
		m := e.rules.Load().byRef[ref]
		if !s.Owned || !ok || m == nil || !ends(id.Limit) || m.InFlight || m.Fair != nil {
			continue
		}
		state := decide.Rescale(s.State, now, &s.Rule.Params, &m.Params)
		if m.Sharing == policy.Exact {
			e.lease.Adopt(now, id, &m.Params, state)
		} else {
			e.adjustLocked(now, id, ref, m.Params.Used(state, now), restored)
		}
	}
}
