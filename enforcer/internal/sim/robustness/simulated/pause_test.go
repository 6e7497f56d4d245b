package simulated_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness/simulated"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Each client uses a fifth of its limit at one enforcer, and the rest at another while the first is paused. Then it is quiet,
// so no later report repairs its count.
func TestAPauseForgetsNoUsage(t *testing.T) {
	suite.Only(t, suite.Checker)
	const size, cost, clients, paused = 200, 10, 12, 2
	for _, algorithm := range []string{policy.FixedWindow, policy.SlidingWindow} {
		t.Run(algorithm, func(t *testing.T) {
			t.Parallel()
			c := simulated.New(t, robustness.Script{Seed: 1, Enforcers: 3, Static: true})
			name := robustness.LimitName(0)
			c.SetPolicy([]policy.Limit{{
				Name: name, Key: []string{fmt.Sprintf("descriptor[%q]", name)}, Algorithm: algorithm, Rate: policy.Rate{Requests: size, Per: "1m"},
			}})
			wait := func(d time.Duration) {
				for until := c.Now() + d; c.Now() < until; {
					c.Advance()
				}
			}
			admitted := make([]int, clients)
			spend := func(node, tokens int, gap time.Duration) {
				for range tokens / cost {
					for i := range admitted {
						call := &robustness.Call{Node: node, Client: fmt.Sprint("client-", i), Limits: []int{0}, Cost: cost}
						c.Send(call, func() {
							if call.Outcome == robustness.Admitted {
								admitted[i] += cost
							}
						})
					}
					wait(gap)
				}
			}
			for node := range 3 {
				c.Start(node, robustness.Enforcer)
			}
			wait(5 * time.Second)

			spend(paused, size/5, 300*time.Millisecond)
			wait(time.Second)
			c.Pause(paused, 3*time.Second)
			spend(0, size-size/5, 100*time.Millisecond)
			wait(8 * time.Second)
			for node := range 3 {
				spend(node, size/2, 250*time.Millisecond)
			}
			for i, tokens := range admitted {
				if tokens != size {
					t.Errorf("client %d got %d tokens, want %d", i, tokens, size)
				}
			}
		})
	}
}
