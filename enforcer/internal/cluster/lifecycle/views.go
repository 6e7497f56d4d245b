package lifecycle

import (
	"sync"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// ViewGate forwards membership's views of the pool. It holds back the first views until they include
// the peers that discovery lists. Otherwise the pool would look empty. It is safe for concurrent use.
type ViewGate struct {
	// Forward receives the views. It must not call the ViewGate.
	Forward func(membership.View)

	mu          sync.Mutex
	open        bool             // views are forwarded
	released    bool             // minExpected is known
	minExpected int              // lowest View.Expected of the first forwarded view
	latest      *membership.View // nil: none yet
}

// Changed takes a new view from membership.
func (g *ViewGate) Changed(view membership.View) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.latest = &view
	g.forwardLocked()
}

// Release takes discovery's first list, or nil after PeersTimeout. Later calls do nothing.
func (g *ViewGate) Release(listed []discovery.Endpoint) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.released {
		return
	}
	g.released = true
	for _, e := range listed {
		if e.Serving {
			g.minExpected++
		}
	}
	g.forwardLocked()
}

func (g *ViewGate) forwardLocked() {
	if !g.open {
		g.open = g.released && g.latest != nil && g.latest.Expected >= g.minExpected && (g.latest.Listed || g.minExpected == 0)
	}
	if g.open {
		g.Forward(*g.latest)
	}
}

// EngineView converts membership's view of the pool to the engine's.
func EngineView(v membership.View) gossip.View {
	view := gossip.View{Expected: v.Expected, Zone: v.Self.Zone, Leaving: v.Self.State == membership.Leaving}
	for _, m := range v.Members {
		view.Members = append(view.Members, gossip.Member{
			Name: limit.NodeID(m.Name), Address: m.Address, State: stateOf[m.State], Zone: m.Zone, Guest: m.Guest, Older: m.Older,
		})
	}
	return view
}

var stateOf = map[membership.State]gossip.MemberState{
	membership.Alive: gossip.Alive, membership.Leaving: gossip.Leaving, membership.Unreachable: gossip.Unreachable,
}
