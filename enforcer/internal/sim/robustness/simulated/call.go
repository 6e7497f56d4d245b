package simulated

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// openCall drives the operation of one robustness.Call, as call.Runner does in real time.
type openCall struct {
	*robustness.Call
	process *process
	done    func() // nil after the end

	operation call.Operation
	reserve   *call.Reserve
	answer    request.Answer
	refused   error // of the handle
	lost      int   // frames that the network had dropped before the call
	woken     bool
	timed     bool // wait has been called
}

// Send implements robustness.Cluster. The call arrives at some time in the next step.
func (c *Cluster) Send(in *robustness.Call, done func()) {
	c.sendAfter(c.upTo(limit.Span(step)), in, done)
}

func (c *Cluster) sendAfter(delay limit.Span, in *robustness.Call, done func()) *openCall {
	p := c.node(in.Node).process
	out := &openCall{Call: in, process: p, done: done, lost: c.world.Lost}
	in.From = c.Now() + delay.Duration()
	p.calls = append(p.calls, out)
	out.prepare(c.random)
	p.machine.After(delay, out.step)
	return out
}

func (c *openCall) prepare(random *rand.Rand) {
	e := c.process.engine
	req := &request.Request{Domain: robustness.Domain, Cost: limit.Amount(c.Tokens()), Patience: limit.Span(c.Deadline), MaxWait: limit.Span(c.Wait), Descriptors: make([]request.Descriptor, 1)}
	for _, entry := range c.Entries() {
		req.Descriptors[0].Entries = append(req.Descriptors[0].Entries, request.Entry{Key: entry.Key, Value: entry.Value})
	}
	req.Descriptors[0].Cost = req.Cost
	req.Descriptors[0].HasCost = c.Priced
	check := call.Check{Engine: e, Request: req, Answer: &c.answer}
	switch c.Op {
	case robustness.Check:
		c.operation = &check
	case robustness.Reserve:
		c.reserve = &call.Reserve{Check: check, Reservation: engine.Reservation{Hold: hold.ID{Hi: random.Uint64(), Lo: random.Uint64()}, Timeout: limit.Span(c.Timeout)}}
		c.operation = c.reserve
	case robustness.Settle:
		var holds call.Holds
		holds, c.refused = call.ParseHandle(c.process.now(), e, c.Hold)
		c.operation = call.NewSettle(e, holds, req.Cost, random.Uint64())
		if (c.Priced || c.Aborted) && c.refused == nil {
			c.itemize(random)
		}
	}
}

// itemize replaces the operation by a settlement with a response. If that is refused, the operation does nothing.
func (c *openCall) itemize(random *rand.Rand) {
	e := c.process.engine
	s := &request.Settlement{Response: &request.Response{Aborted: true}}
	if !c.Aborted {
		s.Response = &request.Response{Usage: request.Usage{Output: c.Tokens(), Seen: true, Final: true}}
	}
	c.operation, c.refused = call.NewItemized(c.process.now(), e, c.Hold, s, random.Uint64())
	if c.refused != nil {
		c.operation = call.NewSettle(e, call.Holds{}, 0, 0)
	}
}

// Wake implements call.Waiter.
func (c *openCall) Wake() {
	if !c.woken {
		c.woken = true
		c.process.machine.After(frameCost, c.step)
	}
}

func (c *openCall) step() {
	c.woken = false
	if c.done == nil {
		return
	}
	if pending, err := c.operation.Step(c.process.now(), c); !pending {
		c.end(cmp.Or(c.refused, err))
	} else {
		c.drain()
		if !c.timed || c.Wait > 0 || call.AsksOwner(c.operation) { // these timeouts can be shorter than the first one
			c.timed = true
			c.wait()
		}
	}
}

// drain ends a call that waits its turn at a node that stops, as call.Runner does.
func (c *openCall) drain() {
	if op, ok := c.operation.(interface{ WaitsItsTurn() bool }); ok && op.WaitsItsTurn() && c.process.drains && c.done != nil {
		c.operation.Cancel(c.process.now())
		c.finish(robustness.Unavailable)
	}
}

// wait expires the operation when its timeout is over.
func (c *openCall) wait() {
	switch timeout := c.operation.Timeout(c.process.now()); {
	case c.done == nil:
	case timeout > 0:
		c.process.machine.After(timeout, c.wait)
	case call.AsksOwner(c.operation):
		c.timed = false
		c.step()
	default:
		c.end(c.operation.Expire(c.process.now()))
	}
}

// end translates the result of the operation, as a front end does.
func (c *openCall) end(err error) {
	c.notePayers()
	switch {
	case errors.Is(err, call.ErrHoldUnknown), errors.Is(err, call.ErrHoldExpired):
		c.finish(robustness.Unknown)
	case err != nil, c.answer.Verdict.Unavailable:
		c.finish(robustness.Unavailable)
	case c.answer.Outcome == request.Denied:
		c.RetryAfter = c.answer.Verdict.RetryAfter.Duration()
		c.finish(robustness.Denied)
	default:
		if c.reserve != nil {
			c.Hold = c.reserve.Handle()
		}
		c.finish(robustness.Admitted)
	}
}

func (c *openCall) finish(outcome robustness.Outcome) {
	p := c.process
	done := c.done
	c.keepPayments()
	c.Outcome = outcome
	c.To = max(c.From, p.cluster.Now())
	c.LostFrames = p.cluster.world.Lost - c.lost
	c.done = nil
	p.calls = slices.DeleteFunc(p.calls, func(open *openCall) bool { return open == c })
	p.cluster.world.Note(uint64(outcome))
	done()
}
