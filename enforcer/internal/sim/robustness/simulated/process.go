package simulated

import (
	"errors"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// The costs of frames, about those of a real enforcer on one core. Without them, a node could answer any
// number of retransmissions, and no storm would appear.
const (
	frameCost = limit.Millisecond / 100 // to send or receive one
	byteCost  = frameCost / 250         // to handle what it contains

	// inboxSize is the number of frames in the socket's buffer. Linux allows 208 kB by default.
	inboxSize = 180
)

// process is an engine with a driver like that of package transport: it does one thing at a time, and frames
// wait meanwhile.
type process struct {
	*node
	engine *engine.Engine
	out    sim.Outbox
	calls  []*openCall // that are open
	drains bool        // it ends the calls that wait their turn

	inbox     []frame
	busyUntil limit.Instant
	tickAt    limit.Instant
	runAt     limit.Instant // of the next call of run; Never if no call is scheduled
	flushDue  bool
}

type frame struct {
	from string
	data []byte
}

func newProcess(n *node, o engine.Options) *process {
	c := n.cluster
	p := &process{node: n, out: c.world.Outbox(n.address), runAt: limit.Never}
	o.Wake = func() {
		p.tickAt = min(p.tickAt, p.now())
		p.schedule(p.now())
	}
	o.Hurry = func() {
		p.flushDue = true
		p.schedule(p.now())
	}
	var err error
	if p.engine, err = engine.New(o); err != nil {
		c.t.Fatal(err)
	}
	c.world.Attach(n.address, func(from string, data []byte) {
		if len(p.inbox) < inboxSize {
			p.inbox = append(p.inbox, frame{from, slices.Clone(data)})
			p.schedule(p.now())
		}
	})
	p.schedule(p.now())
	return p
}

// load puts policies in force, and ends their overrides on time, as package loader does.
func (p *process) load(s *policy.Snapshot) {
	s = s.At(p.now())
	p.engine.Driver().SetPolicy(p.now(), s)
	if s.NextEnd == limit.Never {
		return
	}
	p.machine.After(s.NextEnd.Sub(p.now()), func() {
		if p.engine.Snapshot() == s {
			p.load(s)
		}
	})
}

// schedule makes the driver run at some time, or when it is free.
func (p *process) schedule(at limit.Instant) {
	at = max(at, p.busyUntil)
	if at < p.runAt {
		p.runAt = at
		p.machine.After(at.Sub(p.now()), func() {
			if p.runAt == at {
				p.run()
			}
		})
	}
}

// run handles the frames that have arrived, and then calls Tick or Flush.
func (p *process) run() {
	now := p.now()
	received := len(p.inbox) > 0
	p.runAt = 0 // calls of schedule have no effect until the end
	p.busyUntil = now
	for _, f := range p.inbox {
		p.spend(len(f.data))
		if err := p.engine.Driver().Receive(now, f.from, f.data, p); err != nil && !errors.Is(err, gossip.ErrStranger) {
			p.cluster.t.Errorf("%s: %v", p.name(), err)
		}
	}
	p.inbox = p.inbox[:0]
	if now >= p.tickAt || received && p.tickAt.Sub(now) > gossip.Interval {
		p.tickAt = limit.Never
		p.tickAt = min(now.Add(p.engine.Driver().Tick(now, p)), p.tickAt)
	} else if received || p.flushDue {
		p.engine.Driver().Flush(now, p)
	}
	p.flushDue = false
	p.runAt = limit.Never
	p.schedule(max(p.tickAt, now.Add(gossip.Urgent/4)))
}

// Send implements gossip.Outbox.
func (p *process) Send(to string, data []byte) {
	p.spend(0)
	p.out.Send(to, data)
}

// spend makes the driver busy with one frame.
func (p *process) spend(bytes int) {
	p.busyUntil = p.busyUntil.Add((frameCost + limit.Span(bytes)*byteCost) * limit.Span(max(1, p.cluster.script.Slowdown)))
}
