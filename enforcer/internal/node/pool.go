package node

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// listedPeers returns the source for a value of --peers: dns:NAME:PORT, or a list of addresses.
func listedPeers(peers string, log *slog.Logger) (source discovery.Source, err error) {
	if name, ok := strings.CutPrefix(peers, "dns:"); ok {
		source, err = discovery.DNS(lifecycle.GossipPort, name, nil, func(err error) {
			log.Warn("DNS lookup of the peers failed; keeping the last answer and trying again", "error", err)
		})
	} else {
		source, err = discovery.Static(lifecycle.GossipPort, strings.Split(peers, ","))
	}
	if err != nil {
		return nil, fmt.Errorf("--peers: %w", err)
	}
	return source, nil
}

// join prepares the enforcer to join its pool.
func (e *Enforcer) join() (err error) {
	if e.peers.Source == nil {
		return nil
	}
	e.host = e.newHost()
	e.peers.Views.Forward = e.setView
	e.peerData.Node = e.opts.Node
	e.peerData.Own = e.ownData
	e.peerData.Send = func(node string, message []byte) error { return e.membership.Send(node, message) }
	e.membership, err = membership.New(e.transport.Membership(), membership.Options{
		Name: e.opts.Node, Listen: e.transport.Addr(), Source: &e.peers, Port: lifecycle.GossipPort,
		Guest:  e.opts.PoliciesFromPeers,
		Clocks: e.clocks, Restarts: e.restarts, Changed: e.membersChanged, Message: e.receive, Log: e.opts.Log,
		Report: func(err error) { e.opts.Log.Error("the pool has a problem that you must fix", "error", err) },
	})
	return err
}

// meet takes part in the pool until ctx ends. An enforcer without peers only follows the clock of its machine.
func (e *Enforcer) meet(ctx context.Context) error {
	if e.membership == nil {
		e.keepTimeAlone(ctx)
		return nil
	}
	return e.membership.Run(ctx)
}

// membersChanged takes a view from membership. The transport gets it at once, because membership itself may need TCP.
func (e *Enforcer) membersChanged(v membership.View) {
	var all []string
	for _, m := range v.Members {
		all = append(all, m.Address)
	}
	e.transport.SetPeers(all)
	e.peers.Views.Changed(v)
}

// setView gives a new view of the pool to the engine.
func (e *Enforcer) setView(v membership.View) {
	var alive []string
	othersServe := false
	othersLeave := false
	for _, m := range v.Members {
		if m.State == membership.Alive {
			alive = append(alive, m.Name)
			othersServe = othersServe || !m.Guest
		}
		othersLeave = othersLeave || m.State == membership.Leaving && !m.Guest
	}
	e.logEvent("pool changed", "self", v.Self.Address, "members", v.Members, "expected", v.Expected, "node", e.opts.Node) // a search reads up to the node
	e.enforcers.Store(&alive)
	e.othersServe.Store(othersServe)
	e.othersLeave.Store(othersLeave)
	e.peerData.SetView(v)
	e.engine.Driver().SetView(e.clock.Now(), lifecycle.EngineView(v))
	e.reporter.CheckPool()
}

// receive handles a message of another enforcer.
func (e *Enforcer) receive(text []byte) {
	if e.host.Receive(text) || e.peerData.Receive(text) || e.guest != nil && e.guest.Receive(text) {
		return
	}
	e.console.Receive(text)
}
