package lifecycle

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// GossipPort is the name of the port for messages between enforcers, in the pool's
// Service.
const GossipPort = "gossip"

// Peers is a discovery.Source. It first returns the cached peers of the last run, and then those of
// another source.
type Peers struct {
	Source discovery.Source // nil: the enforcer has no peers
	Cache  *journal.Journal // nil: peers are not saved
	Log    *slog.Logger

	Views ViewGate // released by the first list of Source

	listed atomic.Pointer[[]discovery.Endpoint] // the last list of Source
}

// Stops says which other enforcers are stopping. Leaving is what membership knows.
func (p *Peers) Stops(leaving bool) Stops {
	s := Stops{Leaving: leaving}
	if listed := p.listed.Load(); listed != nil {
		for _, e := range *listed {
			s.Announced = s.Announced || e.Terminating && e.Serving // a pod on a lost node does not serve
			s.OthersReady = s.OthersReady || e.Ready
		}
	}
	return s
}

// Watch implements discovery.Source.
func (p *Peers) Watch(ctx context.Context, changed func([]discovery.Endpoint)) error {
	saved := p.load()
	if saved != nil {
		changed(saved)
	}
	timeout := time.AfterFunc(PeersTimeout, func() {
		defer panics.Recover()
		p.Log.Warn("the list of peers has not arrived yet; starting with those of the last run", "peers", len(saved))
		p.Views.Release(nil)
	})
	defer timeout.Stop()
	return p.Source.Watch(ctx, func(members []discovery.Endpoint) {
		timeout.Stop()
		p.Log.Info("peers changed", "peers", gossipAddresses(members))
		p.listed.Store(&members)
		changed(members)
		p.Views.Release(members)
		p.Cache.Save(journal.Peers, []byte(strings.Join(gossipAddresses(members), "\n")+"\n"))
	})
}

// gossipAddresses returns the gossip addresses of the members.
func gossipAddresses(members []discovery.Endpoint) []string {
	var addresses []string
	for _, m := range members {
		if a, ok := m.Address(GossipPort); ok {
			addresses = append(addresses, a)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// load returns the peers of the last run. They have addresses only. This enforcer's own zone is
// unknown until the source answers.
func (p *Peers) load() []discovery.Endpoint {
	text, err := p.Cache.Load(journal.Peers)
	if err == nil && len(strings.Fields(string(text))) > 0 {
		var saved []discovery.Endpoint
		if saved, err = discovery.ParseStatic(GossipPort, strings.Fields(string(text))); err == nil {
			return saved
		}
	}
	if err != nil {
		p.Log.Error("the peers in the journal are unusable; waiting for the current list", "error", err)
	}
	return nil
}
