package state

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestTheGossipOfAnOlderGuestTellsItsVersion(t *testing.T) {
	r := &engine.Report{Peers: []gossip.Peer{
		{Member: gossip.Member{Name: "first"}}, {Member: gossip.Member{Name: "later", Revision: 2}}, {Member: gossip.Member{Name: "new", Revision: 2}},
	}}
	got := withVersions([]report.Guest{{Node: "first"}, {Node: "later"}, {Node: "new", MaxVersion: 6}, {Node: "unknown"}}, r)
	for i, want := range []int{0, 5, 6, 0} {
		if got[i].MaxVersion != want {
			t.Errorf("guest %s has MaxVersion %d, want %d", got[i].Node, got[i].MaxVersion, want)
		}
	}
}

// Prometheus rejects a whole scrape that has a series twice.
func TestEachLimitHasItsRefundsOnce(t *testing.T) {
	rate := policy.Rate{Requests: 10, Per: "1s"}
	p := policy.Policy{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{
		{Name: "fair", Algorithm: policy.FairShare, Rate: rate, Key: []string{"request.path"}, Overrides: []policy.Override{{Key: []string{"a"}, Weight: 2}}},
		{Name: "unused", Algorithm: policy.TokenBucket, Rate: rate},
	}}
	snapshot, err := policy.Compile(policy.New("default", []policy.Policy{p}))
	if err != nil {
		t.Fatal(err)
	}
	got := refundsOf(&engine.Report{Snapshot: snapshot, Refunds: map[uint64]engine.Refunds{0: {Granted: 1}, policy.LimitID(&p, &p.Limits[0]): {Refused: 2}}})
	if want := []admin.Refunds{{Granted: 1}, {Namespace: "shop", Policy: "web", Limit: "fair", Refused: 2}}; !slices.Equal(got, want) {
		t.Errorf("refunds %+v, want %+v", got, want)
	}
}
