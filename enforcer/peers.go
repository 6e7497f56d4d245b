package enforcer

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/enforcer/discovery"
	"github.com/sluice-dev/sluice/enforcer/internal/guard"
	"github.com/sluice-dev/sluice/enforcer/internal/journal"
	"github.com/sluice-dev/sluice/enforcer/internal/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/membership"
)

// gossipPort is the name of the port for messages between enforcers, in the pool's
// Service.
const gossipPort = "gossip"

// peers is a discovery.Source. It first returns the peers of the last run, if the journal has
// them, and then those of another source.
type peers struct {
	source  discovery.Source // nil: the enforcer has no peers
	journal *journal.Journal // nil: peers are not saved
	log     *slog.Logger
	views   lifecycle.ViewGate // released by the source's first list
}

// Watch implements discovery.Source.
func (p *peers) Watch(ctx context.Context, changed func([]discovery.Endpoint)) error {
	saved := p.load()
	if saved != nil {
		changed(saved)
	}
	timeout := time.AfterFunc(lifecycle.PeersTimeout, func() {
		defer guard.Recover()
		p.log.Warn("the list of peers has not arrived yet; starting with those of the last run", "peers", len(saved))
		p.views.Release(nil)
	})
	defer timeout.Stop()
	return p.source.Watch(ctx, func(members []discovery.Endpoint) {
		timeout.Stop()
		p.log.Info("peers changed", "peers", gossipAddresses(members))
		changed(members)
		p.views.Release(members)
		p.journal.Save(journal.Peers, []byte(strings.Join(gossipAddresses(members), "\n")+"\n"))
	})
}

// gossipAddresses returns the gossip addresses of the members.
func gossipAddresses(members []discovery.Endpoint) []string {
	var addresses []string
	for _, m := range members {
		if a, ok := m.Address(gossipPort); ok {
			addresses = append(addresses, a)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// load returns the peers of the last run. They have addresses only. This enforcer's own zone is
// unknown until the source answers.
func (p *peers) load() []discovery.Endpoint {
	text, err := p.journal.Load(journal.Peers)
	if err == nil && len(strings.Fields(string(text))) > 0 {
		var saved []discovery.Endpoint
		if saved, err = discovery.ParseStatic(gossipPort, strings.Fields(string(text))); err == nil {
			return saved
		}
	}
	if err != nil {
		p.log.Error("the peers in the journal are unusable; waiting for the current list", "error", err)
	}
	return nil
}

// meet takes part in the pool until ctx ends. An enforcer without peers has no pool.
func (e *Enforcer) meet(ctx context.Context) error {
	if e.membership == nil {
		return nil
	}
	return e.membership.Run(ctx)
}

// setView gives a new view of the pool to the transport and the engine.
func (e *Enforcer) setView(v membership.View) {
	addresses := make([]string, 0, len(v.Members))
	for _, m := range v.Members {
		addresses = append(addresses, m.Address)
	}
	e.opts.Log.Info("pool changed", "self", v.Self.Address, "members", v.Members, "expected", v.Expected)
	e.setEnforcers(v)
	e.transport.SetPeers(addresses)
	e.engine.SetView(e.clock.Now(), lifecycle.EngineView(v))
}
