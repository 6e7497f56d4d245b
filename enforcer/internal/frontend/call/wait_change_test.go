package call

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// setLimits gives all nodes a new policy.
func (c *crowd) setLimits(t *testing.T, limits ...policy.Limit) {
	for _, e := range c.nodes {
		e.SetPolicy(c.Now(), compile(t, limits...))
	}
}

// Each request has one of the client's slots set aside, and waits for the capacity. Then the client loses half of its slots.
func TestRequestsKeepWaitingWhenTheirSlotsAreLowered(t *testing.T) {
	for node := range 3 {
		c := waitingCrowd(t, capacity(1), slotsOfEach(4))
		c.send("other", 0, limit.Second, nil)
		c.Run(10 * ms)
		for range 4 {
			c.send("a", node, 100*ms, nil)
		}
		c.Run(100 * ms)
		c.setLimits(t, capacity(1), slotsOfEach(2))
		c.Run(6 * limit.Second)
		for _, v := range c.denied("a") {
			t.Errorf("node %d: a request is refused after %v: %+v", node, v.took.Duration(), v.Answer.Verdict)
		}
	}
}

func TestARaiseOfSlotsDuringADenialIsNoOutage(t *testing.T) {
	for node := range 3 {
		c := waitingCrowd(t, slotsOfEach(1))
		c.maxWait = 0
		c.send("a", 0, limit.Minute, nil)
		c.Run(10 * ms)
		v := c.send("a", node, ms, nil)
		c.setLimits(t, slotsOfEach(2))
		c.Run(limit.Second)
		if !v.over || v.Answer.Unavailable() {
			t.Errorf("node %d: the request is not decided: %+v", node, v.Answer.Verdict)
		}
	}
}
