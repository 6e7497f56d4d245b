package state

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
)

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
