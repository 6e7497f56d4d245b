package engine

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

func rulesOf(s *policy.Snapshot, recording bool) *ruleset.Rules {
	rules := ruleset.New(0, s, match.Seed{})
	rules.ChooseBackends(recording)
	return rules
}

func compile(t *testing.T, limits ...policy.Limit) *policy.Snapshot {
	t.Helper()
	s, err := policy.Compile(&policy.Document{Version: policy.Version, Policies: []policy.Policy{{Namespace: "shop", Name: "api", Domain: "web", Generation: 1, Limits: limits}}})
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
	with := func(s *policy.Snapshot) *ruleset.Rules { return rulesOf(s, true) }
	mixed := func(s *policy.Snapshot) *ruleset.Rules { return rulesOf(s, false) }
	for _, c := range []struct {
		name      string
		old, next *ruleset.Rules
		want      []changeStep
	}{
		{"the first policy", &ruleset.Rules{}, with(long), []changeStep{publish, moveToRecords}},
		{"the first policy in a mixed pool", &ruleset.Rules{}, mixed(long), []changeStep{publish}},
		{"another long rate", with(long), with(compile(t, per("a", "2h", "Gossip"))), []changeStep{publish}},
		{"a long limit is deleted", with(long), with(compile(t, per("b", "1s", "Gossip"))), []changeStep{publish}},
		{"a limit gets long", with(short), with(long), []changeStep{publish, moveToRecords, ignoreLate}},
		{"a limit gets long in a mixed pool", mixed(short), mixed(long), []changeStep{publish}},
		{
			"a limit gets short", with(long), with(short),
			[]changeStep{noteMove, startAdopting, publish, moveToStore, updateLeases, moveHolds, finishAdopting},
		},
		{
			"an Exact limit gets short", with(longExact), with(shortExact),
			[]changeStep{noteMove, startAdopting, publish, moveToStore, updateLeases, moveToLeases, moveHolds, finishAdopting},
		},
		{
			"one limit gets long and one short",
			with(compile(t, per("a", "1s", "Gossip"), per("b", "1h", "Gossip"))), with(compile(t, per("a", "1h", "Gossip"), per("b", "1s", "Gossip"))),
			[]changeStep{noteMove, startAdopting, publish, moveToRecords, ignoreLate, moveToStore, updateLeases, moveHolds, finishAdopting},
		},
		{
			"an earlier release joins", with(long), mixed(long),
			[]changeStep{noteMove, moveToStore, startAdopting, publish, updateLeases, moveHolds, finishAdopting},
		},
		{"it leaves", mixed(long), with(long), []changeStep{publish, moveToRecords, ignoreLate}},
		{"it leaves, and only callers may have long limits", mixed(short), with(short), []changeStep{publish, moveToRecords, ignoreLate}},
	} {
		if got := planChange(c.old, c.next); !slices.Equal(got, c.want) {
			t.Errorf("%s:\n got %q\nwant %q", c.name, got, c.want)
		}
	}
}
