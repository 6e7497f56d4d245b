package simulated

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// This file lists the enforcers, as an EndpointSlice or a fixed list of peers does.

// listDelay is the time until an EndpointSlice shows a change of a pod.
const listDelay = 500 * limit.Millisecond

// list shows the state of an enforcer as Kubernetes does. A pod that starts is listed at once. The slice shows later
// that it has become ready, or has ended. A crashed pod stays listed, and is not serving.
func (c *Cluster) list(n *node) {
	if c.script.Static || n.role == robustness.Guest {
		return
	}
	serving := n.state == robustness.Ready || n.state == robustness.Stopping
	update := func() {
		c.serving[n.number] = serving
		c.listChanged()
	}
	if _, listed := c.serving[n.number]; listed {
		c.world.At(c.world.Now().Add(listDelay), update)
	} else {
		update()
	}
}

// unlist removes an enforcer that has stopped, unless its pod keeps its name.
func (c *Cluster) unlist(n *node) {
	if !c.script.Static && !c.script.Storage {
		c.world.At(c.world.Now().Add(2*listDelay), func() {
			if n.state != robustness.Down { // a new pod has its address
				return
			}
			delete(c.serving, n.number)
			c.listChanged()
		})
	}
}

// listChanged gives the list to the nodes that run. Each gets it a little later.
func (c *Cluster) listChanged() {
	for _, n := range c.nodes {
		if m := n.member; m != nil {
			n.machine.After(c.upTo(20*limit.Millisecond), func() { m.list(c.endpoints()) })
		}
	}
}

func (c *Cluster) endpoints() (list []discovery.Endpoint) {
	for _, number := range slices.Sorted(maps.Keys(c.serving)) {
		address := netip.MustParseAddrPort(addressOf(number))
		list = append(list, discovery.Endpoint{
			Name: address.String(), Host: address.Addr().String(), Ports: map[string]int{lifecycle.GossipPort: int(address.Port())}, Serving: c.serving[number],
		})
	}
	return list
}
