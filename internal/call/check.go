package call

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// A request is decided returnTime before its caller's deadline, so that the answer arrives in time.
// For timeouts below 20 ms, the margin is the timeout / returnDivisor.
const (
	returnTime    = 5 * limit.Millisecond
	returnDivisor = 4
)

// A request that waits beyond lease.Patience leaves a tenth of its caller's timeout instead, up to slowReturnTime. The pool
// is busy then, so its answer is slow too, and a caller that gives up may admit the request.
const (
	slowReturnTime    = 100 * limit.Millisecond
	slowReturnDivisor = 10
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

	watch     stopwatch
	stepped   limit.Instant // the time of the last step
	turn      queueing.Turn
	questions approval.Request

	waitedForSlot limit.Span // the most of all attempts
}

// timing returns when the decision began, and how long it waited for other enforcers, not counting its time in queues.
func (c *Check) timing() Timing {
	return Timing{Began: c.watch.began, Peers: max(0, c.stepped.Sub(c.watch.began)-c.turn.Waited)}
}

// Step tries to decide the request, and fills in c.Answer. It is pending while the request waits for an owner or in a queue; w
// is then woken for the next step. The error is always nil.
func (c *Check) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	pending = c.Engine.Decide(now, c.Request, c.Answer, &engine.Attempt{Turn: c.start(now), Questions: &c.questions, Waiter: w})
	c.noteAnswer(now, pending)
	c.endTurn(now, pending)
	return pending, nil
}

// start notes the time at the beginning of each step. It returns the request's Turn, or nil if the request may not wait in a
// queue. That wait ends before the caller's deadline, to leave time to ask the owners of other limits.
func (c *Check) start(now limit.Instant) *queueing.Turn {
	if c.Request.MaxWait > 0 && !c.watch.running {
		timeout := c.callerTimeout()
		c.turn.Began = now
		c.turn.MaxWait = min(c.Request.MaxWait, timeout-min(lease.Patience, timeout/returnDivisor))
		c.turn.Bytes = c.Request.Size()
	}
	c.stepped = now
	c.watch.start(now)
	c.questions.Resume(now)
	c.questions.MaxWait = min(approval.MaxWait, c.watch.remaining(now, c.callerTimeout())/2) // the rest is for Exact limits
	c.questions.MaxDoubt = min(approval.MaxDoubt, c.watch.remaining(now, c.callerTimeout())/2)
	if c.turn.MaxWait <= 0 {
		return nil
	}
	return &c.turn
}

// endTurn frees a decided request's place in a queue, withdraws its questions, and sets Answer.Waited. It does nothing if pending
// is true. A decided request still has a place or a question only if its limit was changed during the wait.
func (c *Check) endTurn(now limit.Instant, pending bool) {
	if pending {
		return
	}
	c.questions.Cancel(now)
	if c.turn.MaxWait > 0 {
		c.Engine.EndTurn(now, &c.turn, queueing.Served)
		c.Answer.Waited = c.turn.Waited
	}
}

func (c *Check) asksOwner() bool { return c.questions.Waits() }

// waited returns how long the request has waited in queues, for a slot and for approval. That does not count against the time for
// other owners. Time beyond the deadline of a queue does count, or a request could get the time for owners twice.
func (c *Check) waited() limit.Span {
	return c.turn.WaitedInTime + c.questions.Waited + c.waitedForSlot
}

// WaitsItsTurn reports whether the request has a place in the queue of a limit.
func (c *Check) WaitsItsTurn() bool { return c.turn.Waits() }

// remaining returns how much is left of a timeout, not counting the time that waited returns. The caller's deadline caps it.
func (c *Check) remaining(now limit.Instant, timeout limit.Span) limit.Span {
	return c.watch.remaining(now, min(c.waited()+timeout, c.callerTimeout()))
}

// noteAnswer tells the engine if an owner was slow to answer this request, so that later requests wait longer before giving up
// on owners. While the request is pending, it only notes its wait for a slot.
func (c *Check) noteAnswer(now limit.Instant, pending bool) {
	c.waitedForSlot = max(c.waitedForSlot, c.Answer.WaitedForSlot)
	if pending {
		return
	}
	waited := c.turn.Waited + c.questions.Waited + c.waitedForSlot // a late end of a wait need not be an owner's fault
	if c.watch.remaining(now, waited+slowAnswer) == 0 && !c.Answer.Verdict.Unavailable && !c.Engine.HandingOver(now) {
		c.Engine.NoteSlowAnswer(now)
	}
}

// Timeout returns how much longer the request may wait. An owner normally gets lease.Patience to answer. That is extended step
// by step, up to a maximum, while the pool hands over counters or owners are busy. Time spent in queues comes on top, and a
// request that has been in a queue may use the rest of its wait. It never waits beyond its caller's deadline.
func (c *Check) Timeout(now limit.Instant) limit.Span {
	if c.asksOwner() {
		return c.questions.Timeout(now)
	}
	if c.turn.Waits() {
		left := max(c.turn.Left(now), c.remaining(now, lease.Patience))
		if left > 0 || !c.Engine.AwaitsPlace(&c.turn) {
			return left
		}
	}
	if left := c.remaining(now, lease.Patience); left > 0 {
		return left
	}
	if left := c.turn.Unused(now); left > 0 { // an owner may have crashed, and its successor can still answer in time
		return left
	}
	longest := limit.Span(0)
	switch {
	case c.watch.remaining(now, c.callerTimeout()) == 0:
	case c.Engine.HandingOver(now):
		longest = handOverTimeout
	case c.Engine.OwnersAreBusy(now), c.missesEnforcer():
		longest = busyTimeout
	}
	if timeout := c.Request.Patience; timeout > 0 {
		longest = min(longest, timeout-min(slowReturnTime, timeout/slowReturnDivisor)-c.waited())
	}
	return min(c.remaining(now, max(0, longest)), lease.Patience)
}

// missesEnforcer reports whether this node is in a majority that lacks an enforcer. An owner may see that enforcer return first,
// and begin a hand-over that this node does not know of yet.
func (c *Check) missesEnforcer() bool {
	v := c.Engine.Members()
	isMissing := func(m pool.Member) bool { return !m.Guest && !m.Reachable }
	return !v.Minority && (len(v.Peers)+1 < v.Expected || slices.ContainsFunc(v.Peers, isMissing))
}

// Expire decides the request now, without waiting any longer for owners or for its turn. It always returns nil.
func (c *Check) Expire(now limit.Instant) error {
	c.Engine.Decide(now, c.Request, c.Answer, &engine.Attempt{Turn: c.start(now), Questions: &c.questions, Waiter: c.lastWaiter(now)})
	c.endTurn(now, false)
	return nil
}

// Cancel takes a request whose caller has left out of any queue, and sets its outcome to request.Abandoned.
func (c *Check) Cancel(now limit.Instant) {
	c.Engine.CallerLeft(now, c.Request)
	c.end(now)
}

// end is the part of Cancel that also applies to a reservation, whose slots have no names.
func (c *Check) end(now limit.Instant) {
	c.watch.start(now) // the caller may have left before the first step
	c.stepped = now
	c.leave(now)
	c.questions.Cancel(now)
	abandon(c.Request, c.Answer)
	c.Answer.Waited = c.turn.Waited
}

// leave frees the place of a request whose caller has left.
func (c *Check) leave(now limit.Instant) {
	if c.turn.Waits() {
		c.Engine.EndTurn(now, &c.turn, queueing.Left)
	}
}

// callerTimeout returns the longest wait that the caller's deadline allows.
func (c *Check) callerTimeout() limit.Span {
	timeout := c.Request.Patience
	if timeout <= 0 {
		return limit.Forever
	}
	return timeout - min(returnTime, timeout/returnDivisor)
}

// lastWaiter returns the Waiter for the last attempt, when the owner has not answered. It is nil, which denies the request,
// after a full wait of lease.Patience. After a shorter wait it is lease.GivesUp, which lets the limit's onUnreachable decide.
func (c *Check) lastWaiter(now limit.Instant) Waiter {
	if c.callerTimeout() < lease.Patience || c.watch.remaining(now, lease.Patience) > 0 {
		return lease.GivesUp{}
	}
	return nil
}

// abandon sets the answer to a request whose caller has left.
func abandon(req *request.Request, ans *request.Answer) {
	ans.Reset(len(req.Descriptors))
	ans.Outcome = request.Abandoned
	ans.KnownDomain = true
}
