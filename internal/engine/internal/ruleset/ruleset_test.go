package ruleset

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

func TestEachLimitGetsItsBackend(t *testing.T) {
	short := policy.Rate{Requests: 10, Per: "1s"}
	long := policy.Rate{Requests: 10, Per: "1h"}
	type counting struct {
		kind                   Kind
		plain, record, mayWait bool
	}
	var cache IndexCache // shared, so that a stale index fails the test
	for name, c := range map[string]struct {
		limit policy.Limit
		want  counting
	}{
		"short":            {policy.Limit{Rate: short}, counting{kind: InStore, plain: true}},
		"short with a ban": {policy.Limit{Rate: short, Ban: "1m"}, counting{kind: Recorded, record: true}},
		"long":             {policy.Limit{Rate: long, Sharing: "Gossip"}, counting{kind: Recorded, record: true}},
		"short and Exact":  {policy.Limit{Rate: short, Sharing: "Exact"}, counting{kind: Exact, mayWait: true}},
		"long and Exact":   {policy.Limit{Rate: long, Sharing: "Exact"}, counting{kind: Exact, record: true, mayWait: true}},
		"in flight":        {policy.Limit{InFlight: &policy.InFlight{Requests: 1, Timeout: "1m"}}, counting{kind: InFlight, mayWait: true}},
	} {
		c.limit.Name = "a"
		c.limit.Algorithm = policy.TokenBucket
		s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{
			{Namespace: "shop", Name: "api", Domain: "web", Limits: []policy.Limit{c.limit}},
		}})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		rules := New(0, s, match.Seed{})
		rules.ChooseBackends()
		index := cache.Of(rules)
		found := index.ByName("api/a")
		if len(found) != 1 || found[0] != index.ByID(s.Meters[0].Limit) {
			t.Fatalf("%s: the index has %v, want the same limit by name and by ID", name, found)
		}
		if got := (counting{rules.Kinds[0], rules.Plain[0], found[0].HasRecord, rules.MayWait}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
