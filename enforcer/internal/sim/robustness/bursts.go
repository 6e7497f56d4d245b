package robustness

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the honest clients that send their whole limit in a burst, and says which of their calls a pool must admit.
// Change it together with "False denials" in docs/guarantees.md.

const (
	// burstStep is the time between two groups of calls in a burst.
	burstStep = 10 * time.Millisecond

	// A group has so many calls. With real enforcers it is smaller, so that the calls of other clients still meet their deadlines.
	groupSize, staggeredGroupSize = 16, 4
)

// bursting is how a client sends bursts.
type bursting struct {
	calls int           // of each burst; 0: the client sends none
	group int           // calls in each burstStep
	rest  time.Duration // after a burst; the limit refills meanwhile
	polls int           // single calls before each burst, one in each behaviour.every
}

// addBursts gives most shared rates clients that send bursts. It has its own random numbers, so the seed keeps the rest.
func addBursts(s *Script) {
	const stream = 0x627572737473
	r := rand.New(rand.NewPCG(s.Seed, stream))
	for i := range s.Limits {
		l := &s.Limits[i]
		l.Bursts = l.Kind == Rate && l.Sharing != "Local" && !l.Wait && r.IntN(4) > 0
	}
}

// burstingClients returns the clients of a limit with Bursts. They begin before the first fault, and at two later times. One client
// of a bucket also polls, so that nodes have used tokens that they have not reported yet.
func burstingClients(s *Script, l Limit) map[string]behaviour {
	if !l.Bursts {
		return nil
	}
	bursts := bursting{calls: l.size(), group: groupSize, rest: contendedTime + 2*l.period()}
	if s.Staggered {
		bursts.group = staggeredGroupSize
	}
	all := map[string]behaviour{}
	for i := range 3 {
		all[fmt.Sprint("batch-", i)] = behaviour{honest: true, bursts: bursts, begins: warmUp/2 + time.Duration(i)*2*warmUp}
	}
	if l.Algorithm == policy.TokenBucket {
		every := max(slowGap, 2*l.period()/time.Duration(l.size()))
		bursts.polls = int(warmUp * 3 / 4 / every)
		all["page"] = behaviour{honest: true, bursts: bursts, every: every}
	}
	return all
}

func (c *client) sendsBursts() bool { return c.bursts.calls > 0 }

// shortestGap returns the average time between two calls while the client is busiest.
func (c *client) shortestGap() time.Duration {
	if c.sendsBursts() {
		return burstStep / time.Duration(c.bursts.group)
	}
	return c.every
}

// dueInBursts returns how many calls a client with bursts sends now. The time is that since the load began. The client
// pauses while the limits are lowered, because its bursts would not fit.
func (c *client) dueInBursts(now time.Duration, v version) (calls int) {
	if now < max(c.begins, c.next) || v.factor < 1 {
		return 0
	}
	b := &c.bursts
	sent := c.sent % (b.polls + b.calls) // since the last rest
	unsent := b.polls + b.calls - sent
	switch {
	case sent < b.polls:
		calls = 1
		c.next = now + c.every
	case unsent > b.group:
		calls = b.group
		c.next = now + burstStep
	default:
		calls = unsent
		c.next = now + b.rest
	}
	c.sent += calls
	return calls
}

// promisesBurst reports whether the promise for bursts covers a call. It does in a healthy pool, if the client's
// earlier calls that still count also met a healthy pool.
func (a *account) promisesBurst(c *Call) bool {
	counted := Interval{max(c.client.calls[0].From, c.From-2*a.period()), c.To}
	return !a.anyEvent(counted, func(*Event) bool { return true }) && !a.followsStall(c)
}

// isAmongLastRequests reports whether a call is one that the promise leaves out: the last 5 % of the limit, and one for each node.
func (a *account) isAmongLastRequests(c *Call) bool {
	return a.leavesFewerThan(a.margin()+a.nodesIn(c.Interval), c)
}
