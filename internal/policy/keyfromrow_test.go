package policy_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestOnlyAKeyThatReadsNothingButTheRowHasListedClients(t *testing.T) {
	for _, tc := range []struct {
		key  []string
		want bool
	}{
		{[]string{"row['org']"}, true},
		{[]string{"row['org'] + row['team']", "'all'"}, true},
		{[]string{"row['org']", "source.address"}, false},
		{[]string{"row['org'] + jwt['sub']"}, false},
		{[]string{"jwt['sub']"}, false},
		{nil, false},
	} {
		snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
			Namespace: "shop", Name: "web", Domain: "web", Table: &policy.Table{Name: "customers", Key: "jwt['sub']"},
			Limits: []policy.Limit{{Name: "quota", When: []string{"row['plan'] != ''"}, Key: tc.key, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "Month"}}},
		}}})
		if err != nil {
			t.Fatal(err)
		}
		if got := snapshot.Meters[0].KeyFromRow; got != tc.want {
			t.Errorf("the key %q has KeyFromRow %v", tc.key, got)
		}
	}
}
