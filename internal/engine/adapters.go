package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file adapts the protocols to pool.Protocol, and connects them with the counters of the engine.
// core.mu is held during all calls.

type leaseProtocol struct{ *lease.Node }

func (p leaseProtocol) Receive(now limit.Instant, from string, frame []byte, out pool.Outbox) error {
	return p.Node.Receive(now, from, frame, out)
}

func (p leaseProtocol) Tick(now limit.Instant, out pool.Outbox) limit.Span {
	return p.Node.Tick(now, out)
}
func (p leaseProtocol) Flush(now limit.Instant, out pool.Outbox) { p.Node.Flush(now, out) }
func (p leaseProtocol) HasWaiters(now limit.Instant) bool        { return p.Prompt(now) }
func (p leaseProtocol) Status() pool.Status                      { return pool.Status{Joined: true, Drained: p.Left()} }

// holdProtocol adapts package hold to pool.Protocol. After each frame and Tick, it applies the real costs of the holds that
// have ended to their counters.
type holdProtocol struct {
	*hold.Node
	engine *core
}

func (p holdProtocol) Receive(now limit.Instant, from string, frame []byte, out pool.Outbox) error {
	err := p.Node.Receive(now, from, frame, out)
	p.engine.correctAllLocked(now)
	p.engine.holds.sendLocked()
	return err
}

func (p holdProtocol) Tick(now limit.Instant, out pool.Outbox) limit.Span {
	next := p.Node.Tick(now, out)
	p.engine.correctAllLocked(now)
	return next
}

func (p holdProtocol) Flush(now limit.Instant, out pool.Outbox) {
	p.Node.Flush(now, out)
	if p.NeedsTick() {
		p.engine.requestTick()
	}
}

func (p holdProtocol) HasWaiters(now limit.Instant) bool { return p.Prompt(now) }
func (p holdProtocol) Status() pool.Status               { return pool.Status{Joined: true, Drained: p.Left()} }

// fairProtocol wraps the protocol of package fair. Whenever that computes new water levels, it passes the resulting prices to
// the store.
type fairProtocol struct {
	*fair.Node
	engine *core
	due    limit.Instant // of the next water levels
}

func (p *fairProtocol) Tick(now limit.Instant, out pool.Outbox) limit.Span {
	if now >= p.due {
		p.due = now.Add(p.Node.Tick(now, out))
		p.engine.store.SetPrices(p.engine.meters.rules().Prices)
	}
	return p.due.Sub(now)
}

// hitProtocol wraps the protocol of package hitcount. If a frame arrives after an idle time, it asks the driver for a Tick,
// because the next regular one may be far off.
type hitProtocol struct {
	*hitcount.Node
	engine *core
}

func (p hitProtocol) Receive(now limit.Instant, from string, frame []byte, out pool.Outbox) error {
	defer p.engine.wakeForHitsLocked(now, p.HasWaiters(now))
	return p.Node.Receive(now, from, frame, out)
}

// recordProtocol wraps the protocol of package record. It tells package lease when a record that it waits for has arrived.
type recordProtocol struct {
	*record.Node
	engine *core
}

func (p recordProtocol) Tick(now limit.Instant, out pool.Outbox) limit.Span {
	defer p.passKnown(now, out)
	return p.Node.Tick(now, out)
}

func (p recordProtocol) Flush(now limit.Instant, out pool.Outbox) {
	p.Node.Flush(now, out)
	p.passKnown(now, out)
}

func (p recordProtocol) passKnown(now limit.Instant, out pool.Outbox) {
	if keys := p.TakeKnown(); len(keys) > 0 {
		p.engine.lease.Retry(now, keys, out)
	}
}
