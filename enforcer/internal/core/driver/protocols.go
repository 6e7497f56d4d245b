// Package driver runs the protocols of one node. It starts each when it is needed, and gives it views and frames.
package driver

import (
	"errors"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Protocol is one entry in the list of protocols.
type Protocol struct {
	pool.Protocol
	Version byte // first byte of its frames

	// OnDemand starts it with its first frame. Other protocols need a policy, and ignore frames until then.
	OnDemand bool
	running  bool
}

// Protocols are all protocols beside gossip, which provides their view of the pool. A protocol costs nothing
// until it is started. They need the lock of the engine, and only their methods change their fields.
type Protocols struct {
	all       []Protocol
	Started   []pool.Protocol // in the order of all
	View      *pool.View
	Since     limit.Instant // last time at which a protocol got a view
	ChangedAt limit.Instant // last change of the owners, or arrival of an enforcer

	Malformed, Strange uint64 // dropped frames
}

// Register lists the protocols, in the order in which they get each call.
func (ps *Protocols) Register(view *pool.View, all ...Protocol) { ps.View, ps.all = view, all }

// ShowView passes a view to one protocol, if it is running.
func (ps *Protocols) ShowView(now limit.Instant, version byte, v *pool.View) {
	if p := ps.find(version); p.running {
		p.SetView(now, v)
	}
}

// find returns the protocol whose frames begin with a byte. It returns nil for gossip and unknown versions.
func (ps *Protocols) find(version byte) *Protocol {
	for i := range ps.all {
		if ps.all[i].Version == version {
			return &ps.all[i]
		}
	}
	return nil
}

// Of returns the protocol of a frame, or nil for gossip and unknown versions.
func (ps *Protocols) Of(frame []byte) *Protocol {
	if len(frame) == 0 {
		return nil
	}
	return ps.find(frame[0])
}

// Running reports whether a protocol has been started.
func (ps *Protocols) Running(version byte) bool { return ps.find(version).running }

// Start starts a protocol, unless it is running.
func (ps *Protocols) Start(now limit.Instant, version byte) {
	p := ps.find(version)
	if p.running {
		return
	}
	p.running, ps.Started, ps.Since = true, nil, now
	p.SetView(now, ps.View)
	for _, p := range ps.all {
		if p.running {
			ps.Started = append(ps.Started, p.Protocol)
		}
	}
}

// SetView passes a view to the running protocols, unless they have it.
func (ps *Protocols) SetView(now limit.Instant, v *pool.View) {
	if v == ps.View {
		return
	}
	if v.Minority != ps.View.Minority || v.Digest() != ps.View.Digest() || v.ReachesMoreThan(ps.View) {
		ps.ChangedAt = now
	}
	v.Inherit(ps.View)
	ps.View = v
	for _, p := range ps.Started {
		p.SetView(now, v)
		ps.Since = now
	}
}

// Receive passes a frame to its protocol, and counts dropped ones.
func (ps *Protocols) Receive(now limit.Instant, p *Protocol, from string, frame []byte, out pool.Outbox) error {
	if p.OnDemand {
		ps.Start(now, p.Version)
	}
	if !p.running {
		return nil // the sender has received the policy earlier
	}
	err := p.Receive(now, from, frame, out)
	switch {
	case errors.Is(err, pool.ErrStranger):
		ps.Strange++
		return nil
	case err != nil:
		ps.Malformed++
	}
	return err
}
