package transport_test

import (
	"runtime"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestFramesCauseNoAllocation(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reads in batches")
	}
	suite.WithoutRace(t, "it allocates memory itself")
	for _, bs := range [][]byte{nil, {1, 2}} {
		n := &quiet{}
		tr := open(t, n, keys(ring(t, bs...)))
		defer tr.Close()
		d := transport.NewDriver(tr)
		to := tr.Addr().String()
		frame := make([]byte, transport.MaxDatagram)
		allocs := testing.AllocsPerRun(500, func() {
			d.Send(to, frame)
			for n.received = 0; n.received == 0; {
				if _, err := d.ReadAvailable(); err != nil {
					t.Fatal(err)
				}
			}
		})
		if allocs != 0 {
			t.Errorf("%d keys: %v allocations per frame, want none", len(bs), allocs)
		}
	}
}
