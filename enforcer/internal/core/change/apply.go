package change

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/core/upgrade"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Node has the parts of a node between which counters move.
type Node struct {
	Meters  *meters.Table
	Store   *account.Store
	Records *record.Node
	Gossip  *gossip.Node
	Lease   *lease.Node
	Holds   *driver.Holds
	Upgrade *upgrade.Progress
}

// Apply replaces the rules in force. It needs the lock of the engine.
func (n *Node) Apply(now limit.Instant, next *ruleset.Rules) {
	old := n.Meters.Rules()
	next.HoldsMovedAt = old.HoldsMovedAt
	for _, s := range plan(old, next) {
		switch s {
		case noteMove:
			next.HoldsMovedAt = now
		case startAdopting, finishAdopting:
			n.Lease.SetAdopting(s == startAdopting)
		case publish:
			n.Meters.PublishLocked(next)
		case moveToRecords:
			n.beginRecording(now, gained(old, next))
		case ignoreLate:
			n.Upgrade.IgnoreLateGossip(now)
		case moveToStore, moveToLeases:
			n.endRecording(now, gained(next, old), s == moveToLeases)
		case updateLeases:
			n.Lease.UpdateRules(now)
		case moveHolds:
			n.moveHolds(now, gained(next, old))
		}
	}
}

// beginRecording moves the counters of some limits into records.
func (n *Node) beginRecording(now limit.Instant, begins selection) {
	n.Upgrade.Changes, n.Upgrade.QuietUntil = n.Upgrade.Changes+1, 0
	n.Records.CloseCells(now)
	rules := map[*decide.Params]*record.Rule{}
	raise := func(id estimate.ID, p *decide.Params, s decide.State) {
		if rules[p] == nil {
			current := n.Meters.RecordRule(id.Limit, 0) // nil for a limit that callers send
			rules[p] = record.NewRule(id.Limit, id.Variant, *p, current != nil && current.Exact)
		}
		n.Records.Raise(now, id.Key, rules[p], s)
	}
	n.Gossip.Withdraw(now, begins, raise)
	n.Store.Withdraw(now, begins, raise)
	n.Lease.UpdateRules(now)
}

// endRecording charges what the records of some limits have counted to counters without records: either to
// those with sharing Exact, or to the others. A node that is just starting finds those counters in the pool.
func (n *Node) endRecording(now limit.Instant, ends selection, exact bool) {
	// Nodes get a new policy at different times. So none waits for the owner of the record: each continues with its copy.
	joined, byCopies := n.Gossip.Joined(), !exact && !n.Upgrade.Mixed
	for s := range n.Records.AllOf(now, func(id uint64) bool { return id == 0 || ends(id, 0) }) {
		// A backup does too: its owner's copy of the ledger may have arrived before the policy, and so is in the record.
		if !s.Owned && !byCopies && (!exact || !s.Kept) || !joined && !s.Written || !ends(s.Rule.Limit, s.Rule.Variant) {
			continue
		}
		id, ref, ok := n.Meters.SuccessorLocked(now, s.Key, s.Rule)
		m := n.Meters.Rules().ByRef[ref] // nil for a limit that callers send
		if !ok || exact != (m != nil && m.Sharing == policy.Exact) {
			continue
		}
		params, _ := n.Store.Rule(ref)
		switch state := decide.Rescale(s.State, now, &s.Rule.Params, params); {
		case exact:
			n.Lease.Adopt(now, id, &m.Params, state)
		case byCopies:
			n.Store.Raise(now, id.Key, ref, state)
		default:
			n.Store.Charge(now, []account.Charge{{Key: id.Key, Meter: ref, Cost: params.Used(state, now), Work: account.Again}})
		}
	}
}

// moveHolds moves the holds whose estimates endRecording has charged.
func (n *Node) moveHolds(now limit.Instant, ends selection) {
	for _, h := range n.Records.OwnedHolds(now, !n.Gossip.Joined()) {
		rule := h.Ticket.Rule()
		id, _, ok := n.Meters.SuccessorLocked(now, h.Ticket.Key, rule)
		if !ok || !ends(rule.Limit, rule.Variant) {
			continue
		}
		ask := hold.Ask{Op: hold.Reserve, Hold: hold.ID(h.Ticket.ID()), Timeout: h.Deadline.Sub(now), Parts: []hold.Part{{Counter: id, Tokens: h.Ticket.Estimate()}}}
		if h.Keeps {
			ask.Parts = append(ask.Parts, hold.StaysCharged())
		}
		n.Holds.Protocols.Start(now, hold.Version)
		n.Holds.GrantAlone(now, ask) // without room, the estimate stays charged
		n.Holds.SendLocked()
	}
}
