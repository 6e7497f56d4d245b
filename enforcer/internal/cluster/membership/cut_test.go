package membership_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Two enforcers that cannot reach each other still see each other as alive if a third one
// reaches both. The same holds if only one direction is broken.
func TestABrokenLinkDoesNotChangeTheView(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	for _, size := range []int{3, 10} {
		for name, bothWays := range map[string]bool{"both ways": true, "one way": false} {
			t.Run(fmt.Sprintf("%s of %d enforcers", name, size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := memnet.New(t, uint64(size))
					peers, _ := form(t, n, size)
					unchanged := expectNoChanges(t, peers)
					a, b := peers[0].address, peers[1].address
					n.Sever(func(from, to string) bool { return from == a && to == b || bothWays && from == b && to == a })
					time.Sleep(time.Minute) // virtual time
					unchanged("a link is broken")
				})
			})
		}
	}
}
