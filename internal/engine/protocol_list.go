package engine

import (
	"errors"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// This file runs the protocols of one node. It starts each when it is needed, and gives it views and frames.

// listedProtocol is one entry in the list of protocols.
type listedProtocol struct {
	pool.Protocol
	version byte // first byte of its frames

	// onDemand starts it with its first frame. Other protocols need a policy, and ignore frames until then.
	onDemand bool
	running  bool
}

// protocolList has all protocols except gossip, which provides their view of the pool. A protocol costs nothing until it is
// started. The list needs the lock of the engine, and only its methods change its fields.
type protocolList struct {
	all       []listedProtocol
	started   []pool.Protocol // in the order of all
	view      *pool.View
	since     limit.Instant // last time at which a protocol got a view
	changedAt limit.Instant // last change of the owners, or arrival of an enforcer

	malformed, strange uint64 // dropped frames
}

// register sets the initial view and the list of protocols. The protocols are always called in the given order.
func (ps *protocolList) register(view *pool.View, all ...listedProtocol) {
	ps.view = view
	ps.all = all
}

// find returns the protocol whose frames begin with the byte version. It returns nil for an unknown byte, and for gossip,
// which is not in the list.
func (ps *protocolList) find(version byte) *listedProtocol {
	for i := range ps.all {
		if ps.all[i].version == version {
			return &ps.all[i]
		}
	}
	return nil
}

// of returns the protocol of a frame, or nil for gossip and unknown versions.
func (ps *protocolList) of(frame []byte) *listedProtocol {
	if len(frame) == 0 {
		return nil
	}
	return ps.find(frame[0])
}

// isRunning reports whether a protocol, such as that for leases or holds, has been started on this node. version identifies
// the protocol: it is the first byte of its frames, such as hold.Version.
func (ps *protocolList) isRunning(version byte) bool { return ps.find(version).running }

// start gives a protocol the current view, and includes it in all further ticks. It does nothing if the protocol is running.
// version identifies the protocol: it is the first byte of its frames.
func (ps *protocolList) start(now limit.Instant, version byte) {
	p := ps.find(version)
	if p.running {
		return
	}
	p.running = true
	ps.started = nil
	ps.since = now
	p.SetView(now, ps.view)
	for _, p := range ps.all {
		if p.running {
			ps.started = append(ps.started, p.Protocol)
		}
	}
}

// setView passes a new view of the pool to all running protocols. It does nothing if v is already the current view.
func (ps *protocolList) setView(now limit.Instant, v *pool.View) {
	if v == ps.view {
		return
	}
	if v.Minority != ps.view.Minority || v.Digest() != ps.view.Digest() || v.ReachesMoreThan(ps.view) {
		ps.changedAt = now
	}
	v.Inherit(ps.view)
	ps.view = v
	for _, p := range ps.started {
		p.SetView(now, v)
		ps.since = now
	}
}

// receive passes a frame to its protocol, and counts dropped ones.
func (ps *protocolList) receive(now limit.Instant, p *listedProtocol, from string, frame []byte, out pool.Outbox) error {
	if p.onDemand {
		ps.start(now, p.version)
	}
	if !p.running {
		return nil // the sender has received the policy earlier
	}
	err := p.Receive(now, from, frame, out)
	switch {
	case errors.Is(err, pool.ErrStranger):
		ps.strange++
		return nil
	case err != nil:
		ps.malformed++
	}
	return err
}
