package simulated_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// No call waits at the paused enforcer, but reports do. Some are the first ones of their node.
func TestAPauseThatClientsAvoidDeniesNone(t *testing.T) {
	suite.Only(t, suite.Checker)
	for _, algorithm := range []string{policy.FixedWindow, policy.SlidingWindow} {
		for _, millis := range []int{3000, 7000, 12_000} {
			t.Run(fmt.Sprint(algorithm, " ", millis), func(t *testing.T) {
				t.Parallel()
				window := robustness.Limit{Kind: robustness.Rate, Algorithm: algorithm, PerMinute: 60, Seconds: 10, Pace: 90}
				s := robustness.Script{Seed: 1, Enforcers: 3, OnlyPaced: true, Limits: slices.Repeat([]robustness.Limit{window}, 30)}
				for node := range s.Enforcers {
					s.Faults = append(s.Faults, robustness.Fault{Kind: robustness.Pause, Node: node, Millis: millis, Avoided: true})
				}
				check(t, s)
			})
		}
	}
}

// The bucket has refilled during the pause, so the tokens of that time no longer count.
func TestAPauseDeniesNoClientOfAShortBucket(t *testing.T) {
	suite.Only(t, suite.Checker)
	bucket := robustness.Limit{Kind: robustness.Rate, Algorithm: policy.TokenBucket, PerMinute: 10, Seconds: 3, Pace: 85}
	s := robustness.Script{Seed: 1, Enforcers: 3, OnlyPaced: true, Limits: slices.Repeat([]robustness.Limit{bucket}, 30)}
	for node, millis := range []int{3000, 5000, 12_000} {
		s.Faults = append(s.Faults, robustness.Fault{Kind: robustness.Pause, Node: node, Millis: millis, Avoided: true})
	}
	check(t, s)
}

// A hand-over loses the times of a window, which costs up to one token. In the shortest window, a token whose report is on its way
// during a hand-over costs a second one, because its lease lasts for the whole period.
func TestARolloutDeniesNoClientOfASmallWindow(t *testing.T) {
	suite.Only(t, suite.Checker)
	for seconds, pace := range map[int]int{1: 79, 2: 86, 5: 86} {
		t.Run(fmt.Sprint(seconds), func(t *testing.T) {
			t.Parallel()
			window := robustness.Limit{Kind: robustness.Rate, Sharing: "Exact", Algorithm: policy.SlidingWindow, PerMinute: 10, Seconds: seconds, Pace: pace}
			check(t, robustness.Script{
				Seed: 1, Enforcers: 3, Static: true, OnlyPaced: true, Limits: slices.Repeat([]robustness.Limit{window}, 20),
				Faults: []robustness.Fault{{Kind: robustness.Rollout}, {Kind: robustness.Rollout}},
			})
		})
	}
}

// The clients send their bursts before, during and after the faults.
func TestBurstsThatFitTheirLimitPass(t *testing.T) {
	suite.Only(t, suite.Checker)
	for _, sharing := range []string{"", "Exact"} {
		for _, algorithm := range []string{policy.TokenBucket, policy.FixedWindow, policy.SlidingWindow} {
			t.Run(sharing+" "+algorithm, func(t *testing.T) {
				t.Parallel()
				rate := robustness.Limit{Kind: robustness.Rate, Sharing: sharing, Algorithm: algorithm, PerMinute: 200, Seconds: 2, Bursts: true}
				check(t, robustness.Script{
					Seed: 1, Enforcers: 3, Limits: slices.Repeat([]robustness.Limit{rate}, 3),
					Faults: []robustness.Fault{{Kind: robustness.Rollout, At: 12_000}, {Kind: robustness.Kill, Count: 1, Millis: 2000}},
				})
			})
		}
	}
}
