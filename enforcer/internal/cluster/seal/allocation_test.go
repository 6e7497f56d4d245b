package seal_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestADatagramAllocatesNothing(t *testing.T) {
	suite.WithoutRace(t, "it allocates memory itself")
	for _, r := range []*seal.Ring{nil, ring(t, 1, 2)} {
		s := seal.NewSealer(r)
		o := seal.NewOpener(r)
		payload := make([]byte, 1200)
		buf := make([]byte, 0, len(payload)+seal.Overhead)
		allocs := testing.AllocsPerRun(1000, func() {
			if _, _, err := o.Open(s.Seal(buf, seal.Gossip, payload)); err != nil {
				t.Fatal(err)
			}
		})
		if allocs != 0 {
			t.Errorf("%d keys: %v allocations for a datagram, want none", len(r.Keys()), allocs)
		}
	}
}
