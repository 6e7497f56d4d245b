package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// SetPolicy replaces the policies. Each request is decided by one snapshot. Unchanged limits keep
// their counters. If a rate changes, its counters are rescaled: the tokens that a client has used
// stay used.
func (e Driver) SetPolicy(now limit.Instant, snapshot *policy.Snapshot) {
	old := e.meters.rules()
	e.setPolicy(now, snapshot)
	e.followEdits(now, old, e.meters.rules()) // without the lock, because it may read all records
}

func (e *core) setPolicy(now limit.Instant, snapshot *policy.Snapshot) {
	e.mu.Lock()
	defer e.mu.Unlock()
	rules := ruleset.New(now, snapshot, e.gossip.Seed().Value)
	rules.Uncounted = e.losses.SetLimits(snapshot)
	rules.Capacities = e.setCapacitiesLocked(snapshot)
	e.startedAt.CompareAndSwap(0, int64(now))
	e.memory.SetLimits(rules.Claims())
	e.holds.SetKeepAbandoned(abandonedTimes(snapshot))
	e.setBansLocked(now, rules)
	e.records.SetOwnRules(rules.GlobalRules())
	rules.SetRefs(e.meters.setMetersLocked(now, rules.Meters()))
	e.followOverridesLocked(e.meters.rules(), rules)
	e.setQueuesLocked(now, snapshot)
	e.setRulesLocked(now, rules)
	e.queues.table.WakeAll()
	e.holds.WakeQueued()
	e.refunds.KeepOnly(snapshot)
	e.gossip.Start(now)
	e.updateViewLocked(now)
	e.startProtocolsLocked(now, e.meters.rules())
}

// setRulesLocked makes the engine decide by a new rule set. It first chooses each meter's backend, and refreshes
// what the engine derives from the policies.
func (e *core) setRulesLocked(now limit.Instant, rules *ruleset.Rules) {
	rules.ChooseBackends()
	rules.FindApprovals(e.records)
	e.approvals.SetRules(now, rules.Approvals)
	e.index.Clear()
	e.costs.SetLimits(rules.Snapshot)
	e.setNamedLimitsLocked(now, rules)
	e.applyRulesLocked(now, rules)
}

// setCapacitiesLocked configures the FairShare limits of a snapshot: shared slots in package hold, and rates that count prices
// in package fair. It returns the capacities of those rates by limit ID, or nil if there are none.
func (e *core) setCapacitiesLocked(s *policy.Snapshot) map[uint64]*fair.Capacity {
	rates := map[uint64]*fair.Rule{}
	slots := map[uint64]*fair.Rule{}
	for i := range s.Meters {
		switch m := &s.Meters[i]; {
		case m.Fair == nil:
		case m.InFlight:
			slots[m.Limit] = m.Fair
		case m.CountsPrices():
			rates[m.Limit] = m.Fair
		}
	}
	e.holds.SetCapacities(slots)
	capacities := e.fair.SetRules(rates)
	if len(capacities) == 0 {
		return nil
	}
	return capacities
}

// abandonedTimes returns the times of inFlight.keepAbandoned, by limit ID.
func abandonedTimes(s *policy.Snapshot) map[uint64]limit.Span {
	all := map[uint64]limit.Span{}
	for i := range s.Meters {
		if m := &s.Meters[i]; m.InFlight && m.Quota.KeepAbandoned > 0 {
			all[m.Limit] = m.Quota.KeepAbandoned
		}
	}
	return all
}

// setQueuesLocked applies the queue settings of a snapshot. This node's table of waiting requests gets all of them. Package
// hold gets those of limits on slots and of Exact buckets, because their requests wait at the counter's owner.
func (e *core) setQueuesLocked(now limit.Instant, s *policy.Snapshot) {
	atOwners := map[uint64]hold.QueueRule{}
	for i := range s.Meters {
		m := &s.Meters[i]
		switch {
		case m.InFlight && m.HasQueue():
			if m.Variant == 0 {
				atOwners[m.Limit] = slotQueueOf(s, m)
			}
			atOwners[m.Limit].Most[m.Variant] = m.Params.Burst()
		case m.Waits && m.Sharing == policy.Exact:
			atOwners[m.Limit] = hold.QueueRule{Rule: s.Queues[m.Limit], SharedRate: m.Fair}
		}
	}
	e.queues.table.SetRules(s.Queues)
	e.holds.SetPaused(s.Document.Paused)
	e.holds.SetQueues(now, atOwners)
	if e.holds.NeedsTick() { // waiting requests may get new slots
		e.requestTick()
	}
}

// slotQueueOf returns the queue settings of a limit on requests in flight. The caller fills in Most, the slots of each
// variant.
func slotQueueOf(s *policy.Snapshot, m *policy.Meter) hold.QueueRule {
	rule := hold.QueueRule{Rule: s.Queues[m.Limit], Most: map[uint16]limit.Amount{}}
	if m.Shadow != nil {
		rule.Rule = m.Shadow.Rule
		rule.Shadow = true
	}
	return rule
}

// setNamedLimitsLocked tells the table of names which limits have keyVisibility: Plain.
func (e *core) setNamedLimitsLocked(now limit.Instant, rules *ruleset.Rules) {
	if !e.keepsNames {
		return
	}
	hasRecords := map[uint64]bool{}
	for i := range rules.Snapshot.Meters {
		if m := &rules.Snapshot.Meters[i]; m.PlainKey {
			hasRecords[m.Limit] = rules.Records(m.Limit, 0)
		}
	}
	e.names.SetTime(now)
	e.names.SetLimits(hasRecords)
}

// SetView replaces the view of the pool: the other nodes, their addresses, and which of them are
// reachable.
func (e Driver) SetView(now limit.Instant, v gossip.View) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.SetView(now, v)
	e.updateViewLocked(now)
	e.payments.isStopping = v.Leaving
	if slices.ContainsFunc(v.Members, func(m gossip.Member) bool { return m.Older && !m.Guest }) {
		e.olderPeerUntil.Store(int64(limit.Never))
	} else {
		e.olderPeerUntil.CompareAndSwap(int64(limit.Never), int64(now.Add(restartTime)))
	}
}

// restartTime is how long an enforcer that has left the pool may take to come back unchanged.
const restartTime = 5 * limit.Minute

// MayHaveOlderPeer reports whether an enforcer with an earlier revision of the protocols is in the pool, or may be restarting.
func (e *Engine) MayHaveOlderPeer(now limit.Instant) bool {
	return int64(now) < e.olderPeerUntil.Load()
}

// updateViewLocked passes gossip's current view of the pool to the other protocols.
func (e *core) updateViewLocked(now limit.Instant) {
	e.protocols.setView(now, e.gossip.PoolView())
	if e.records.Len() > 0 { // such as imported ones, which no policy needs
		e.protocols.start(now, record.Version)
	}
}
