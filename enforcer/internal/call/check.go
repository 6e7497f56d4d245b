package call

import (
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// A request is decided returnTime before its caller's deadline, so that the answer arrives in time.
// For timeouts below 20 ms, the margin is the timeout / returnDivisor.
const (
	returnTime    = 5 * limit.Millisecond
	returnDivisor = 4
)

// handOverTimeout is the longest wait of a request while the pool hands over counters. Larger: requests
// pile up behind an owner that fails just then. Smaller: large hand-overs deny requests.
const handOverTimeout = limit.Second

// A busy owner answers late, for example while it collects the garbage of a flood. So after an answer that took
// slowAnswer, requests wait up to busyTimeout for a while. Larger: requests pile up behind an owner that fails
// just then. Smaller: the load of one namespace denies the requests of others.
const slowAnswer, busyTimeout = 10 * limit.Millisecond, 400 * limit.Millisecond

// Check is the Operation that decides a request and charges its limits. It never returns an error.
type Check struct {
	Engine  *engine.Engine
	Request *request.Request
	Answer  *request.Answer

	watch stopwatch
}

// Step implements Operation.
func (c *Check) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	c.watch.start(now)
	pending = c.Engine.DecideOrWait(now, c.Request, c.Answer, w)
	c.noteAnswer(now, pending)
	return pending, nil
}

// noteAnswer tells the engine if a request has waited long for an owner that did answer.
func (c *Check) noteAnswer(now limit.Instant, pending bool) {
	if !pending && c.watch.remaining(now, slowAnswer) == 0 && !c.Answer.Verdict.Unavailable && !c.Engine.HandingOver(now) {
		c.Engine.NoteSlowAnswer(now)
	}
}

// Timeout implements Operation. A request waits for lease.Patience. While the pool hands over counters,
// it keeps waiting in steps of that length, up to handOverTimeout, and while owners are busy up to
// busyTimeout. It never waits beyond its caller's deadline.
func (c *Check) Timeout(now limit.Instant) limit.Span {
	if left := c.watch.remaining(now, min(lease.Patience, c.callerTimeout())); left > 0 {
		return left
	}
	longest := limit.Span(0)
	switch {
	case c.watch.remaining(now, c.callerTimeout()) == 0:
	case c.Engine.HandingOver(now):
		longest = handOverTimeout
	case c.Engine.OwnersAreBusy(now):
		longest = busyTimeout
	}
	return min(c.watch.remaining(now, min(longest, c.callerTimeout())), lease.Patience)
}

// Expire implements Operation.
func (c *Check) Expire(now limit.Instant) error {
	c.Engine.DecideOrWait(now, c.Request, c.Answer, c.lastWaiter(now))
	return nil
}

// Cancel implements Operation. The outcome is request.Abandoned.
func (c *Check) Cancel(limit.Instant) { abandon(c.Request, c.Answer) }

// callerTimeout returns the longest wait that the caller's deadline allows.
func (c *Check) callerTimeout() limit.Span {
	timeout := c.Request.Patience
	if timeout <= 0 {
		return limit.Forever
	}
	return timeout - min(returnTime, timeout/returnDivisor)
}

// lastWaiter tells the engine how to decide without the owner. A request that has waited for all of
// lease.Patience is denied. If it could not wait that long, the limit's onUnreachable decides.
func (c *Check) lastWaiter(now limit.Instant) Waiter {
	if c.callerTimeout() < lease.Patience || c.watch.remaining(now, lease.Patience) > 0 {
		return lease.GivesUp{}
	}
	return nil
}

// abandon sets the answer to a request whose caller has left.
func abandon(req *request.Request, ans *request.Answer) {
	ans.Reset(len(req.Descriptors))
	ans.Outcome, ans.KnownDomain = request.Abandoned, true
}
