package lease

import (
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/ring"
)

// Owns reports whether a node owns a key.
func (n *Node) Owns(k limit.Key) bool { return n.view.Load().owned.Has(ring.Partition(k)) }
