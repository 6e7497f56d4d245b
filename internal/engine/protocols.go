package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// registerProtocols registers each protocol under its version, the first byte of its frames. A released version must never
// change its meaning. Protocols are called in this order, so records come before leases, which read them.
func (e *core) registerProtocols() {
	e.protocols.register(e.gossip.PoolView(),
		listedProtocol{version: approval.Version, Protocol: e.approvals, onDemand: true},
		listedProtocol{version: record.Version, Protocol: recordProtocol{e.records, e}, onDemand: true},
		listedProtocol{version: lease.Version, Protocol: leaseProtocol{e.lease}},
		listedProtocol{version: hold.Version, Protocol: holdProtocol{e.holds.Node, e}, onDemand: true},
		listedProtocol{version: fair.Version, Protocol: &fairProtocol{Node: e.fair, engine: e}},
		listedProtocol{version: hitcount.Version, Protocol: hitProtocol{e.hitCounts, e}},
	)
}

// startProtocolsLocked starts the protocols that some policies need. They never stop: peers may still have
// the earlier policies.
func (e *core) startProtocolsLocked(now limit.Instant, rules *ruleset.Rules) {
	if rules.Approvals != nil {
		e.protocols.start(now, approval.Version)
	}
	if rules.NeedsRecords() {
		e.protocols.start(now, record.Version)
	}
	if rules.MayWait {
		e.protocols.start(now, lease.Version)
	}
	mayQueueAtOwner := rules.Queues && rules.MayWait
	if rules.Slots || mayQueueAtOwner {
		e.protocols.start(now, hold.Version)
	}
	if rules.Capacities != nil {
		e.protocols.start(now, fair.Version)
	}
}

// Tick does the periodic work: it sends reports and updates, and removes idle counters. It
// returns the longest time until the next call.
func (e Driver) Tick(now limit.Instant, out gossip.Outbox) (next limit.Span) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next = min(e.gossip.Tick(now, out), e.queues.table.Tick(now))
	e.updateViewLocked(now)
	next = min(next, e.resumePaymentsLocked(now))
	for _, p := range e.protocols.started {
		next = min(next, p.Tick(now, e.carry(now, out)))
	}
	if now >= e.expireAt {
		e.expireAt = now.Add(expireEvery)
		if e.store.Expire(now, expireBudget) < fewExpired {
			e.expireAt = now.Add(calmExpireEvery)
		}
		e.establishLocked(now)
		e.names.SetTime(now)
	}
	return next
}

// Receive processes a frame from a peer. It returns the errors of gossip.Node.Receive, and those of other
// protocols for a malformed frame.
func (e Driver) Receive(now limit.Instant, from string, frame []byte, out gossip.Outbox) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.protocols.of(frame)
	if p == nil {
		err := e.gossip.Receive(now, from, frame, out)
		e.updateViewLocked(now)
		from, frame = e.gossip.Tunneled()
		if frame == nil {
			return err
		}
		p = e.protocols.of(frame)
		if p == nil {
			return nil // of a later release
		}
	}
	e.gossip.Heard(now, from)
	return e.protocols.receive(now, p, from, frame, e.carry(now, out))
}

// carry wraps out in an Outbox that relays a frame through another node if the direct link to its receiver is broken.
func (e *core) carry(now limit.Instant, out gossip.Outbox) pool.Outbox {
	e.carrier = gossip.Carrier{Node: e.gossip, Now: now, Out: out}
	return &e.carrier
}

// Minority reports whether this node reaches at most half of the pool's enforcers. It is much cheaper than Report.
func (e *core) Minority() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.protocols.view.Minority
}

// handOverTime is how long owners may answer late after a change of the pool, or after the last progress of its hand-over.
// Larger: requests wait longer for an owner that crashes just then. Smaller: requests are refused during large hand-overs.
const handOverTime = 3 * limit.Second

// HandingOver reports whether the pool has just changed, so that keys or records are on their way to their owners. A request
// should then wait longer than usual for an owner's answer.
func (e *Engine) HandingOver(now limit.Instant) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.protocols.view.Minority && now.Sub(max(e.protocols.changedAt, e.records.MovedAt())) < handOverTime
}

// busyTime is how long owners count as busy after a slow answer. It must be above the time between two garbage collections
// of a full enforcer.
const busyTime = 30 * limit.Second

// NoteSlowAnswer records that an owner was slow to answer, so that requests wait longer for owners for a while.
func (e *Engine) NoteSlowAnswer(now limit.Instant) { e.busyUntil.Store(int64(now.Add(busyTime))) }

// OwnersAreBusy reports whether an owner has recently been slow to answer. A request should then wait longer than usual before
// giving up on an owner.
func (e *Engine) OwnersAreBusy(now limit.Instant) bool { return int64(now) < e.busyUntil.Load() }

// Flush sends the messages that requests wait for. A driver calls it once it has passed all available frames to Receive, and
// whenever the callback Options.Hurry asks for it. Tick sends them too.
func (e Driver) Flush(now limit.Instant, out gossip.Outbox) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.resumePaymentsLocked(now)
	for _, p := range e.protocols.started {
		p.Flush(now, e.carry(now, out))
	}
}

// Prompt reports whether a request waits for an answer that is on its way, here or on another
// node. Then the driver should not delay Tick and Receive.
func (e Driver) Prompt(now limit.Instant) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(e.protocols.started, func(p pool.Protocol) bool { return p.HasWaiters(now) })
}

// Joined reports whether the node has policies and the counts of its peers, or has waited long
// enough for them. It stays true.
func (e *core) Joined() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.joined {
		return true
	}
	isJoining := func(p pool.Protocol) bool { return !p.Status().Joined }
	e.joined = e.gossip.Joined() && !slices.ContainsFunc(e.protocols.started, isJoining)
	return e.joined
}

// Left reports whether a leaving node has reported all its usage, and has finished its settlements. Their costs may still wait for
// another payer, see WaitingCosts.
func (e Driver) Left() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.Left() && len(e.payments.open) == 0 && !slices.ContainsFunc(e.protocols.started, func(p pool.Protocol) bool { return !p.Status().Drained })
}
