package engine

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Report describes the state of an engine.
type Report struct {
	// Snapshot has the policies since Since. It is nil before the first SetPolicy.
	Snapshot *policy.Snapshot
	Since    limit.Instant

	// Usage is the usage of each limit on this node, by policy.Meter.Limit. A limit without
	// requests may be missing. For a limit with exact sharing, Active counts only the counters
	// that this node owns.
	Usage map[uint64]account.Usage

	Store   account.Stats // Evicted includes counters with exact sharing; Keys is at least the number of records
	Records record.Stats
	Gossip  gossip.Stats // Malformed and Strange include the frames of all protocols but lease
	Lease   lease.Stats
	Holds   HoldStats
	Joined  bool

	// Approvals counts the questions to the owners of default limits.
	Approvals approval.Stats

	// Minority means that this node reaches at most half of the enforcers. It then owns nothing, and
	// onUnreachable decides.
	Minority bool

	Peers []gossip.Peer // ordered by address

	// Uncounted has the tokens that limits did not count although the work was done, by
	// policy.Meter.Limit. Such a limit needs charge: Always.
	Uncounted map[uint64]uint64

	// Refunds counts requests with a negative cost, by policy.Meter.Limit. Limits that callers send have the ID 0.
	Refunds map[uint64]Refunds

	// Shortages has the limits that have lacked room on this node, by policy.Meter.Limit.
	Shortages map[uint64]memquota.Shortage

	// Banned has the number of banned clients that this node owns, for each limit with a ban, by policy.Meter.Limit.
	Banned map[uint64]int

	// Shares describes the capacities that this node owns, by policy.Meter.Limit.
	Shares map[uint64]fair.Status

	// Queues describes the requests that wait at this node, for each limit with wait, by policy.Meter.Limit.
	Queues map[uint64]queueing.Stats

	// Failed is the number of errors of expressions during requests. In each case, the limit was
	// applied.
	Failed uint64

	// WithoutTable counts the limits that requests could not be checked against, because a table was missing.
	WithoutTable uint64
}

// Refunds counts the requests with a negative cost for one limit.
type Refunds struct{ Granted, Refused uint64 }

// Snapshot returns the current policies, or nil before the first SetPolicy.
func (e *core) Snapshot() *policy.Snapshot { return e.meters.rules().Snapshot }

// Report returns the state of the engine. It takes every lock of the store for a moment, one
// after another.
func (e Inspector) Report() Report {
	rules := e.meters.rules()
	r := Report{
		Snapshot: rules.Snapshot, Since: rules.Since,
		Usage: map[uint64]account.Usage{}, Store: e.store.Stats(), Failed: e.failed.Load(), WithoutTable: e.withoutTable.Load(),
		Refunds: map[uint64]Refunds{}, Shortages: e.memory.Shortages(), Queues: e.queues.table.Stats(), Approvals: e.approvals.Stats(),
	}
	addBanShortages(r.Shortages, rules.Bans)
	e.store.Usage(func(id uint64, u account.Usage) { r.Usage[id] = u })
	e.lease.Active(func(id uint64) {
		u := r.Usage[id]
		u.Active++
		r.Usage[id] = u
	})
	counts := e.records.Counts()
	r.Banned = make(map[uint64]int, len(rules.Bans))
	for id, b := range rules.Bans {
		r.Banned[id] = counts[b.Limit].Owned
	}
	for id, records := range counts {
		u := r.Usage[id]
		switch rule := rules.RuleOf(id, 0); {
		case rule == nil:
			continue
		case rule.Exact:
			u.Active += int64(records.Owned)
		default:
			u.Active += int64(records.All)
		}
		r.Usage[id] = u
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, counters := range e.holds.CountersByLimit() {
		u := r.Usage[id]
		u.Active += int64(counters)
		r.Usage[id] = u
	}
	for id, n := range e.holds.LeftUnanswered() {
		if s, waits := r.Queues[id]; waits {
			s.Ended[queueing.Left] += n
			r.Queues[id] = s
		}
	}
	for id, n := range e.refunds.All() {
		r.Refunds[id] = Refunds(n)
	}
	r.Uncounted = e.losses.Tokens()
	r.Shares = map[uint64]fair.Status{}
	addShares := func(id uint64, s fair.Status) { r.Shares[id] = s }
	e.fair.Statuses(addShares)
	e.holds.Statuses(addShares)
	r.Lease = e.lease.Stats()
	r.Store.Evicted += r.Lease.Evicted
	if e.protocols.isRunning(hitcount.Version) {
		r.Store.Keys, r.Store.Evicted, r.Lease.Late = e.hitCounts.Stats()
	}
	r.Gossip = e.gossip.Stats()
	r.Joined = e.gossip.Joined()
	r.Peers = e.gossip.Peers(nil)
	r.Records = e.records.Stats()
	r.Holds = e.holdStatsLocked(&r.Records)
	r.Store.Keys = max(r.Store.Keys, r.Records.Records)
	r.Store.Evicted += r.Records.Evicted
	for id, tokens := range r.Records.Over {
		r.Gossip.Over[id] += tokens
	}
	r.Minority = e.protocols.view.Minority
	r.Gossip.Malformed += e.protocols.malformed - r.Lease.Malformed
	r.Gossip.Strange += e.protocols.strange - r.Lease.Strange
	for id := range rules.Capacities {
		delete(r.Gossip.Over, id) // prices, not tokens
	}
	return r
}

// Peers returns only Report.Peers.
func (e Inspector) Peers() []gossip.Peer {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.Peers(nil)
}

// SlotUsage is a node's part of the slots of one limit. The parts of a pool add up to the whole.
type SlotUsage struct {
	Meter *policy.Meter
	InUse int64

	// Shared means that all clients share a known number of slots. One node then reports that number as Capacity.
	Shared   bool
	Capacity int64
}

// SlotUsage describes each limit on requests in flight, even an idle one.
func (e Inspector) SlotUsage() (all []SlotUsage) {
	s := e.Snapshot()
	for i := 0; s != nil && i < len(s.Meters); i++ {
		if m := &s.Meters[i]; m.InFlight && m.Variant == 0 {
			all = append(all, SlotUsage{Meter: m, Shared: m.ForAll && m.From == nil})
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range all {
		u := &all[i]
		u.InUse = int64(e.holds.OwnedSlots(u.Meter.Limit))
		if u.Shared && e.holds.OwnsCapacity(u.Meter.Limit) {
			u.Capacity = int64(u.Meter.Params.Burst())
		}
	}
	return all
}

// SlotClients lists the clients of a limit with a queue, busiest first. It includes only clients whose counters this node owns.
// The parameter most caps their number.
func (e Inspector) SlotClients(now limit.Instant, limitID uint64, most int) []queueing.Client {
	e.mu.Lock()
	all := e.holds.Clients(now, limitID)
	e.mu.Unlock()
	slices.SortFunc(all, func(a, b queueing.Client) int {
		return cmp.Or(cmp.Compare(b.InUse+b.Waiting, a.InUse+a.Waiting), cmp.Compare(a.Key.Hi, b.Key.Hi))
	})
	return all[:min(most, len(all))]
}
