package lease

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// The backup of each partition is in another zone than its owner.
func TestCopiesAreInAnotherZone(t *testing.T) {
	n, err := New(Options{
		Name: "node-0", Life: 1, MaxKeys: 1000,
		Params: func(limit.Instant, uint64, uint16) *decide.Params { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	v := &pool.View{Self: pool.Member{Name: "node-0", Zone: "zone-0", Owns: true, Reachable: true}, Expected: 9}
	zones := map[int32]string{self: v.Self.Zone}
	for i := int32(1); i < 9; i++ {
		zones[i] = fmt.Sprint("zone-", i%3)
		name := fmt.Sprint("node-", i)
		v.Peers = append(v.Peers, pool.Member{Name: limit.NodeID(name), Number: i, Address: name, Zone: zones[i], Owns: true, Reachable: true})
	}
	n.SetView(1, v)
	for p := range ring.Partitions {
		if owner, backup := n.view.Load().table.At(uint16(p)); zones[owner] == zones[backup] {
			t.Fatalf("partition %d has owner %d and backup %d, both in %s", p, owner, backup, zones[owner])
		}
	}
}
