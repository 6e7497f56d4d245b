package simulated_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestEachMishapOfStoredCounts(t *testing.T) {
	suite.Only(t, suite.Checker)
	const hour = 3_600_000
	restart := func(v robustness.Volume, gap int) []robustness.Fault {
		return []robustness.Fault{{Kind: robustness.Restart, Millis: 100, Orderly: true, Volume: v, Gap: gap}}
	}
	for name, s := range map[string]robustness.Script{
		"an empty volume returns first":  {Storage: true, Faults: restart(robustness.EmptyVolume, 4000)},
		"late volumes":                   {Storage: true, Faults: restart(robustness.LateVolume, 0)},
		"late volumes with another seed": {Storage: true, OwnSeeds: true, Faults: restart(robustness.LateVolume, 0)},
		"a rollout beside a dead peer":   {Static: true, Faults: []robustness.Fault{{Kind: robustness.Kill, Count: 1, Millis: 3000, RollsOut: true}}},
		"volumes from two hours ahead":   {Storage: true, Clocks: &robustness.Clocks{Ahead: 2 * hour}},
		"volumes from over a year ahead": {Storage: true, Clocks: &robustness.Clocks{Ahead: 10_000 * hour}},
		"checkpoints from a year ahead":  {Checkpoints: true, Clocks: &robustness.Clocks{Ahead: 10_000 * hour}},
		"one crash in a pool of two":     {Enforcers: 2, Static: true, Faults: []robustness.Fault{{Kind: robustness.Kill, Count: 1, Millis: 20_000}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.Seed = 1
			s.Enforcers = cmp.Or(s.Enforcers, 3)
			s.Limits = []robustness.Limit{
				{Kind: robustness.Quota, Sharing: "Exact", Algorithm: policy.FixedWindow, OnUnreachable: "Deny"},
				{Kind: robustness.Quota, Algorithm: policy.FixedWindow, Large: true},
				{Kind: robustness.Quota, Algorithm: policy.TokenBucket},
				{Kind: robustness.Rate, Algorithm: policy.TokenBucket, Pace: 80},
			}
			check(t, s)
		})
	}
}

func TestTheFirstTenSeedsWithMishapsOfStoredCounts(t *testing.T) {
	suite.Only(t, suite.Checker)
	for seed := uint64(1); seed <= 10; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			check(t, robustness.GenerateStores(seed))
		})
	}
}
