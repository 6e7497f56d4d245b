package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// lateGossipTime is how long a node ignores gossip about limits that have just got records, because their usage has moved there.
// It must be longer than all nodes take to get a policy, and longer than the 2 s that record.Node.Raise looks back.
const lateGossipTime = 2500 * limit.Millisecond

// applyRulesLocked switches the engine to a new rule set, and moves the usage of limits that gain or lose records. core.mu must
// be held.
func (e *core) applyRulesLocked(now limit.Instant, next *ruleset.Rules) {
	old := e.meters.rules()
	next.HoldsMovedAt = old.HoldsMovedAt
	e.dropEarlyGossip(now, old, next)
	for _, s := range planChange(old, next) {
		switch s {
		case noteMove:
			next.HoldsMovedAt = now
		case startAdopting, finishAdopting:
			e.lease.SetAdopting(s == startAdopting)
		case publish:
			e.meters.publishLocked(next)
		case moveToRecords:
			e.beginRecording(now, gained(old, next))
		case ignoreLate:
			e.ignoresGossipUntil = now.Add(lateGossipTime)
		case moveToStore, moveToLeases:
			e.endRecording(now, gained(next, old), s == moveToLeases)
		case updateLeases:
			e.lease.UpdateRules(now)
		case moveHolds:
			e.moveHolds(now, gained(next, old))
		}
	}
}

// beginRecording carries usage from plain counters over to records when limits start to have records. The function begins selects
// those limits.
func (e *core) beginRecording(now limit.Instant, begins meterSelection) {
	e.recordingsBegun++
	e.ignoresGossipUntil = 0
	e.records.CloseCells(now)
	rules := map[*decide.Params]*record.Rule{}
	raise := func(id estimate.ID, p *decide.Params, s decide.State) {
		// A checkpoint of a sliding window omits its times, which a strict window needs.
		next := e.meters.recordRule(id.Limit, id.Variant)
		if p.Algorithm() == decide.Sliding && next != nil && next.Params.Algorithm() == decide.Strict {
			s = decide.Rescale(s, now, p, &next.Params)
			p = &next.Params
		}
		if rules[p] == nil {
			current := e.meters.recordRule(id.Limit, 0) // nil for a limit that callers send
			rules[p] = record.NewRule(id.Limit, id.Variant, *p, current != nil && current.Exact)
		}
		e.records.Raise(now, id.Key, rules[p], s)
	}
	e.gossip.Withdraw(now, begins, raise)
	e.store.Withdraw(now, begins, raise)
	e.lease.UpdateRules(now)
}

// endRecording carries usage from records over to plain counters when limits stop having records. The function ends selects
// those limits. If exact is set, it handles only the Exact limits, and otherwise only the others. A node that is still joining
// moves only records that it has written to, because it finds the other counters in the pool.
func (e *core) endRecording(now limit.Instant, ends meterSelection, exact bool) {
	// Nodes get a new policy at different times. So no node waits for the record's owner: each node starts its plain counter
	// from its own copy of the record.
	joined := e.gossip.Joined()
	for s := range e.records.AllOf(now, func(id uint64) bool { return id == 0 || ends(id, 0) }) {
		// For an Exact limit, the backup also starts from its own copy of the record. The owner may have sent it the ledger
		// before the new policy arrived here, and that usage then went into the record.
		continuesHere := !exact || s.Owned || s.Kept
		comesFromPool := !joined && !s.Written
		if !continuesHere || comesFromPool || !ends(s.Rule.Limit, s.Rule.Variant) {
			continue
		}
		id, ref, ok := e.meters.successorLocked(now, s.Key, s.Rule)
		m := e.meters.rules().ByRef[ref] // nil for a limit that callers send
		if !ok || exact != (m != nil && m.Sharing == policy.Exact) {
			continue
		}
		params, _ := e.store.Rule(ref)
		state := decide.Rescale(s.State, now, &s.Rule.Params, params)
		if exact {
			e.lease.Adopt(now, id, &m.Params, state)
		} else {
			e.store.Raise(now, id.Key, ref, state)
		}
	}
}

// moveHolds turns the open tickets of limits that stop having records into token holds, so that they can still be settled. It
// charges nothing, because their estimates have already moved to the new counters with the other usage.
func (e *core) moveHolds(now limit.Instant, ends meterSelection) {
	for _, h := range e.records.OwnedHolds(now, !e.gossip.Joined()) {
		rule := h.Ticket.Rule()
		id, _, ok := e.meters.successorLocked(now, h.Ticket.Key, rule)
		if !ok || !ends(rule.Limit, rule.Variant) {
			continue
		}
		ask := hold.Ask{Op: hold.Reserve, Hold: hold.ID(h.Ticket.ID()), Timeout: h.Deadline.Sub(now), Parts: []hold.Part{{Counter: id, Tokens: h.Ticket.Estimate()}}}
		ask.Terms.StaysCharged = h.Keeps
		e.protocols.start(now, hold.Version)
		e.holds.GrantAlone(now, ask) // without room, the estimate stays charged
		e.holds.sendLocked()
	}
}
