// Package call does the waiting between the front ends and the engine. The engine never blocks: if it needs an answer from
// another enforcer, it only says "try again when I wake you". This package turns that into a call with a result and a
// timeout. It also bounds the number of waiting calls, notices callers that have left, and records decisions.
//
// For example, a front end passes Alice's request to Frontend.Decide, and another enforcer owns her Exact counter. The first
// attempt, or step, asks that owner for tokens, and leaves the call pending. The owner's answer wakes the call, and the
// second step admits the request. If no answer comes in time, the call expires: it is decided without the owner.
//
// The package has three layers:
//
//   - An Operation is one check, reservation, settlement, renewal, balance or hit count. It has no clock,
//     goroutine or randomness, so a simulation can drive it in virtual time.
//   - A Runner drives Operations in real time: Run blocks, and Step does not.
//   - A Frontend builds the Operations for one front end, and records their results.
//
// An admitted request may have Holds: slots and reserved tokens, which are settled when it ends. A remote caller gets them
// as a handle, a text that it can send back to any enforcer. A front end that sees the response gets an Exchange instead.
//
// If a limit needs the body, a request is decided twice. The first decision, at the headers, leaves such limits out. Bodies
// then reads the body as it passes, and makes the second decision. It also reads the usage that a language model reports in
// its response; a budget is an enforced limit that charges that usage.
package call

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Waiter is woken when a pending Operation should be stepped again.
type Waiter = lease.Waiter

// Operation is a call to the engine that may have to wait for another enforcer. A driver calls Step
// first. While the operation is pending, the driver calls Step after each wake-up, and sets a timer
// for Timeout. When the timer fires, it asks for the Timeout again, and calls Expire if that is 0, or
// Step if the operation [AsksOwner].
//
// An Operation is used once, and is not safe for concurrent use.
type Operation interface {
	// Step tries to complete the operation. If it is pending, w is woken later.
	Step(now limit.Instant, w Waiter) (pending bool, err error)

	// Timeout returns how much longer a pending operation may wait.
	Timeout(now limit.Instant) limit.Span

	// Expire completes a pending operation without waiting any longer. A driver that cannot afford
	// the wait may call it early.
	Expire(now limit.Instant) error

	// Cancel ends an operation whose caller has left. It may be called before the first Step.
	Cancel(now limit.Instant)
}

// AsksOwner reports whether a pending operation waits for the approval of an owner. Its Timeout ends only that wait, and its
// other limits still get their usual time.
func AsksOwner(op Operation) bool {
	c, ok := op.(interface{ asksOwner() bool })
	return ok && c.asksOwner()
}

// stopwatch measures the time since the first step of an operation.
type stopwatch struct {
	began   limit.Instant
	running bool
}

// start begins measuring at now, unless the stopwatch is already running.
func (s *stopwatch) start(now limit.Instant) {
	if !s.running {
		s.began = now
		s.running = true
	}
}

// remaining returns how much is left of a timeout. It is never negative.
func (s *stopwatch) remaining(now limit.Instant, timeout limit.Span) limit.Span {
	return max(0, timeout-now.Sub(s.began))
}
