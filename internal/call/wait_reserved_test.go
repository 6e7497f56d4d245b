package call

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

func reserved(client string, minimum int64) policy.Override {
	return policy.Override{Key: []string{client}, Minimum: minimum, Reserved: true}
}

func (c *crowd) expectInUse(when string, want int) {
	c.t.Helper()
	if c.inUse != want {
		c.t.Errorf("%s, %d requests run, want %d", when, c.inUse, want)
	}
}

func TestReservedSlotsAreOnlyForTheirClient(t *testing.T) {
	for _, othersWait := range []limit.Span{0, limit.Minute} {
		for _, ownWait := range []limit.Span{0, limit.Minute} {
			c := waitingCrowd(t, capacity(8, reserved("checkout", 2), reserved("login", 1)))
			c.maxWait = othersWait
			c.loops("streams", anyNode, 10, 5*limit.Minute)
			c.Run(3 * limit.Second)
			c.expectInUse("with only streams", 5)

			c.maxWait = ownWait
			c.loops("checkout", anyNode, 4, limit.Minute)
			c.Run(20 * ms)
			c.expectInUse("with one of the two clients", 7)
		}
	}
}

func TestReservedSlotsAreLentAfterAQuietMinute(t *testing.T) {
	c := waitingCrowd(t, capacity(8, reserved("checkout", 2)))
	c.loops("streams", anyNode, 10, 5*limit.Minute)
	c.Run(20 * limit.Second)
	c.send("checkout", anyNode, ms, nil)
	c.Run(58 * limit.Second)
	c.expectInUse("within a minute of its request", 6)
	c.Run(9 * limit.Second)
	c.expectInUse("after that minute", 8)
}

func TestSlotsStayReservedWhenThePoolChanges(t *testing.T) {
	l := capacity(8, reserved("checkout", 2))
	c := waitingCrowd(t, l)
	c.send("checkout", anyNode, limit.Minute, nil)
	c.loops("streams", anyNode, 10, 5*limit.Minute)
	for range 3 {
		c.add(compile(t, l))
		c.announce(4 * limit.Second)
		c.expectInUse("with another enforcer", 7)
	}
	c.setPolicy(capacity(8))
	c.Run(20 * ms)
	c.expectInUse("without the override", 8)
}
