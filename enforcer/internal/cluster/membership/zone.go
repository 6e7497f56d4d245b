package membership

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/hashicorp/memberlist"

	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// inOneZone reports whether the endpoints name at most one zone.
func inOneZone(members []discovery.Endpoint) bool {
	zones := map[string]bool{}
	for _, e := range members {
		if e.Zone != "" {
			zones[e.Zone] = true
		}
	}
	return len(zones) <= 1
}

// zoneOf returns the zone that an enforcer announces. A count and its copy are kept in different zones, so byNode puts
// them on different Kubernetes nodes.
func zoneOf(e discovery.Endpoint, byNode bool) string {
	switch {
	case byNode && len(e.Node) > maxZone: // long names may differ only at their ends
		sum := sha256.Sum256([]byte(e.Node))
		suffix := fmt.Sprintf("-%x", sum[:8])
		return e.Node[:maxZone-len(suffix)] + suffix
	case byNode && e.Node != "":
		return e.Node
	case len(e.Zone) <= maxZone:
		return e.Zone
	}
	return ""
}

// announceZones tells the others each new zone of this enforcer, until ctx ends. They disagree about the owners until
// they know it, so this never waits for a missing member.
func (m *Membership) announceZones(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.zoneChanged:
			_ = m.broadcast(ctx, (*memberlist.Memberlist).UpdateNode) // resyncInterval repairs what was lost
		}
	}
}
