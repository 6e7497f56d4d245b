package engine

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

func rulesOf(s *policy.Snapshot) *ruleset.Rules {
	rules := ruleset.New(0, s, match.Seed{})
	rules.ChooseBackends()
	return rules
}

func compile(t *testing.T, limits ...policy.Limit) *policy.Snapshot {
	t.Helper()
	s, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{{Namespace: "shop", Name: "api", Domain: "web", Generation: 1, Limits: limits}}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPlan(t *testing.T) {
	per := func(name, period, sharing string) policy.Limit {
		return policy.Limit{Name: name, Algorithm: policy.TokenBucket, Sharing: sharing, Rate: policy.Rate{Requests: 10, Per: period}}
	}
	short, long := compile(t, per("a", "1s", "Gossip")), compile(t, per("a", "1h", "Gossip"))
	shortExact, longExact := compile(t, per("a", "1s", "Exact")), compile(t, per("a", "1h", "Exact"))
	for _, c := range []struct {
		name      string
		old, next *ruleset.Rules
		want      []changeStep
	}{
		{"the first policy", &ruleset.Rules{}, rulesOf(long), []changeStep{publish, moveToRecords}},
		{"another long rate", rulesOf(long), rulesOf(compile(t, per("a", "2h", "Gossip"))), []changeStep{publish}},
		{"a long limit is deleted", rulesOf(long), rulesOf(compile(t, per("b", "1s", "Gossip"))), []changeStep{publish}},
		{"a limit gets long", rulesOf(short), rulesOf(long), []changeStep{publish, moveToRecords, ignoreLate}},
		{
			"a limit gets short", rulesOf(long), rulesOf(short),
			[]changeStep{noteMove, startAdopting, publish, moveToStore, updateLeases, moveHolds, finishAdopting},
		},
		{
			"an Exact limit gets short", rulesOf(longExact), rulesOf(shortExact),
			[]changeStep{noteMove, startAdopting, publish, moveToStore, updateLeases, moveToLeases, moveHolds, finishAdopting},
		},
		{
			"one limit gets long and one short",
			rulesOf(compile(t, per("a", "1s", "Gossip"), per("b", "1h", "Gossip"))), rulesOf(compile(t, per("a", "1h", "Gossip"), per("b", "1s", "Gossip"))),
			[]changeStep{noteMove, startAdopting, publish, moveToRecords, ignoreLate, moveToStore, updateLeases, moveHolds, finishAdopting},
		},
	} {
		if got := planChange(c.old, c.next); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
	}
}
