package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestAStoredCounterGetsThePresentRateAndSharing(t *testing.T) {
	for _, sharing := range []policy.Sharing{policy.Gossip, policy.Exact, policy.Local} {
		l := perClient("client", 10, "1s", 0)
		l.Sharing = sharing.String()
		snapshot := compile(t, l)
		meter := &snapshot.Meters[0]
		rule, isLocal := newEngine(t, snapshot).Storage().StoredRule(start, meter.Limit, 0)
		if rule.Params != meter.Params || rule.Exact != (sharing == policy.Exact) || isLocal != (sharing == policy.Local) {
			t.Errorf("sharing %v: the rule is %+v, and local is %v", sharing, rule, isLocal)
		}
	}
}
