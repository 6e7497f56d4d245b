package call

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// setLimits gives all nodes a new policy.
func (c *crowd) setLimits(t *testing.T, limits ...policy.Limit) {
	for _, e := range c.nodes {
		e.Driver().SetPolicy(c.Now(), compile(t, limits...))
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

func TestRaisingSlotsDuringADenialIsNotAnOutage(t *testing.T) {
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

// The nodes get the switch one after another, so the owner may have it before or after the node at which a request waits.
func TestAPauseAdmitsAllWaitingRequests(t *testing.T) {
	slow := func(l policy.Limit) policy.Limit {
		l.Rate = policy.Rate{Requests: 1, Per: "4s"}
		l.Burst = 1
		return l
	}
	for name, limits := range map[string][]policy.Limit{
		"slots":            {slotsOfEach(1)},
		"shared slots":     {capacity(1)},
		"a bucket":         {slow(bucket("Gossip"))},
		"an Exact bucket":  {slow(bucket("Exact"))},
		"a shared rate":    {slow(sharedRate(1, 1))},
		"a rate and slots": {slow(sharedRate(1, 1)), capacity(1)},
		"two slots":        {slotsOfEach(1), capacity(1)},
	} {
		document := *compile(t, limits...).Document
		document.Paused = true
		paused, err := policy.Compile(&document)
		if err != nil {
			t.Fatal(err)
		}
		for run := range 9 {
			c := waitingCrowd(t, limits...)
			c.send("a", run%3, limit.Minute, nil)
			c.Run(100 * ms)
			v := c.send("a", run%3, ms, nil)
			for i := range c.nodes {
				c.Run(200 * ms)
				c.nodes[(run/3+i)%3].Driver().SetPolicy(c.Now(), paused)
			}
			c.Run(200 * ms)
			if !v.granted {
				t.Errorf("%s, run %d: the request has not passed: %+v", name, run, v.Answer.Verdict)
			}
		}
	}
}

func TestAWaitingRequestFollowsItsOverride(t *testing.T) {
	raised := slotsOfEach(1)
	raised.Overrides = []policy.Override{{Key: []string{"a"}, InFlight: &policy.InFlightOverride{Requests: 2}}}
	for node := range 3 {
		c := waitingCrowd(t, slotsOfEach(1))
		c.send("a", 0, limit.Minute, nil)
		c.Run(10 * ms)
		first := c.send("a", node, limit.Minute, nil)
		second := c.send("a", node, limit.Minute, nil)
		c.Run(100 * ms)
		c.setLimits(t, raised)
		c.Run(200 * ms)
		if first.granted == second.granted {
			t.Errorf("node %d: both requests have a slot: %t, want exactly one", node, first.granted)
		}
	}
}

var blocked = policy.Override{Key: []string{"abuser"}, Deny: true}

func TestRequestsKeepWaitingWhileTheirOverrideMoves(t *testing.T) {
	for node := range 3 {
		overrides := []policy.Override{weighted("a", 2)}
		c := waitingCrowd(t, capacity(1, overrides...))
		var sent []*visit
		for range 4 {
			sent = append(sent, c.send("a", node, limit.Second, nil))
			c.Run(10 * ms)
		}
		for range 8 {
			overrides = slices.Insert(slices.Clone(overrides), 0, blocked)
			c.setLimits(t, capacity(1, overrides...))
			c.Run(50 * ms)
		}
		c.Run(6 * limit.Second)
		if denied := len(c.denied("a")); denied > 0 || !slices.Equal(c.ended, sent) {
			t.Errorf("node %d: %d requests are denied, and the others wait for %v", node, denied, c.waits())
		}
	}
}

func TestSlotsInUseStayReservedOnesWhenTheirOverrideMoves(t *testing.T) {
	c := waitingCrowd(t, capacity(4, reserved("a", 2)))
	c.send("a", 0, limit.Second, nil)
	c.send("a", 1, limit.Minute, nil)
	c.Run(10 * ms)
	c.setLimits(t, capacity(4, blocked, reserved("a", 2)))
	c.Run(10 * ms)
	for range 4 {
		c.send("other", anyNode, 700*ms, nil)
	}
	c.Run(100 * ms)
	c.expectInUse("after the edit", 4)
	c.Run(limit.Second)
	c.expectInUse("after a reserved slot has returned", 3)
}
