package membership_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
)

// zones describes the zones in the view of p, with p itself: "p01@a p02@".
func zones(p *peer) string {
	v := p.view()
	var all []string
	for _, m := range append([]membership.Member{v.Self}, v.Members...) {
		all = append(all, m.Name+"@"+m.Zone)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// awaitZones waits until all peers have the wanted view of the zones.
func awaitZones(t *testing.T, limit time.Duration, peers []*peer, want string) {
	t.Helper()
	holdsWithin(t, limit, "all see "+want, func() bool {
		return !slices.ContainsFunc(peers, func(p *peer) bool { return zones(p) != want })
	})
}

func TestZonesAreKnownToAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(t, 1)
		peers, list := form(t, n, 3)
		awaitZones(t, time.Second, peers, "p01@ p02@ p03@")
		for _, step := range []struct {
			lists []string
			want  string
		}{
			{[]string{"10.0.0.1:7946@a", "10.0.0.2:7946@b", "10.0.0.3:7946@c"}, "p01@a p02@b p03@c"},
			{[]string{"10.0.0.1:7946@c", "10.0.0.2:7946@b", "10.0.0.3:7946"}, "p01@c p02@b p03@"},
			{[]string{"10.0.0.1:7946@c"}, "p01@c p02@b p03@"}, // an enforcer that is not listed keeps its zone
			{[]string{"10.0.0.3:7946@" + strings.Repeat("z", 64)}, "p01@c p02@b p03@"},
		} {
			list.set(step.lists...)
			awaitZones(t, 1500*time.Millisecond, peers, step.want)
		}
		list.set("10.0.0.1:7946@c", "10.0.0.4:7946@d")
		peers = append(peers, join(t, n, list, "p04", "10.0.0.4:7946"))
		awaitZones(t, 2*time.Second, peers, "p01@c p02@b p03@ p04@d")
	})
}

// An enforcer may start while discovery returns no zones, for example with peers from its
// journal. All others then see it without a zone, even if their own discovery returns one.
func TestAllAgreeOnZonesIfDiscoveryDiffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(t, 1)
		withZones := &listed{}
		withoutZones := &listed{}
		withZones.set("10.0.0.1:7946@a", "10.0.0.2:7946@b", "10.0.0.3:7946@c")
		withoutZones.set("10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946")
		peers := []*peer{
			join(t, n, withZones, "p01", "10.0.0.1:7946"),
			join(t, n, withZones, "p02", "10.0.0.2:7946"),
			join(t, n, withZones, "p03", "10.0.0.3:7946"),
		}
		awaitZones(t, 10*time.Second, peers, "p01@a p02@b p03@c")
		peers[2].crash(t)
		peers[2] = join(t, n, withoutZones, "p03", "10.0.0.3:7946")
		awaitZones(t, 10*time.Second, peers, "p01@a p02@b p03@")
		withoutZones.set("10.0.0.3:7946@c")
		awaitZones(t, 2*time.Second, peers, "p01@a p02@b p03@c")
	})
}

func TestNodesStandForZonesUntilThereIsASecondZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers, list := form(t, memnet.New(t, 1), 3)
		oneZone := []string{"10.0.0.1:7946@a/x", "10.0.0.2:7946@a/y", "10.0.0.3:7946@a/y"}
		for _, step := range []struct {
			lists []string
			want  string
		}{
			{[]string{"10.0.0.1:7946/u", "10.0.0.2:7946/v", "10.0.0.3:7946@a/w"}, "p01@u p02@v p03@w"},
			{append(oneZone, "!10.0.0.4:7946@a/z"), "p01@x p02@y p03@y"}, // that pod never answers, which must delay nothing
			{append(oneZone, "!10.0.0.4:7946@b/z"), "p01@a p02@a p03@a"},
			{oneZone, "p01@x p02@y p03@y"},
		} {
			time.Sleep(time.Second)
			list.set(step.lists...)
			awaitZones(t, 200*time.Millisecond, peers, step.want)
		}

		long := strings.Repeat("n", 100)
		list.set("10.0.0.1:7946/"+long+"1", "10.0.0.2:7946/"+long+"2", "10.0.0.3:7946/"+long+"2")
		holdsWithin(t, 2*time.Second, "long names stay apart", func() bool {
			v := peers[2].view()
			return strings.Count(zones(peers[2]), "@nnn") == 3 && v.Members[0].Zone != v.Self.Zone && v.Members[1].Zone == v.Self.Zone
		})
	})
}
