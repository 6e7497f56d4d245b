package call

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

// maxWaiting is the maximum number of calls that wait for other enforcers, across all front ends.
// A waiting call uses no CPU, but about 16 KB. Further calls expire at once. Calls that wait their turn
// do not count, or one long queue would deny the requests of all other limits. Package queueing bounds them,
// and package approval those that wait for an approval.
const maxWaiting = 2048

// ErrCallerLeft means that an operation was canceled because its caller had left.
var ErrCallerLeft = errors.New("the caller left before the answer")

func hasLeft(c request.Caller) bool { return c != nil && c.Err() != nil }

// doneOf returns the channel that is closed when a caller leaves, or nil if it has none.
func doneOf(c request.Caller) <-chan struct{} {
	if ctx, ok := c.(interface{ Done() <-chan struct{} }); ok {
		return ctx.Done()
	}
	return nil
}

// queuer is an Operation that may wait its turn in the queue of a limit.
type queuer interface{ WaitsItsTurn() bool }

// Call is an Operation that a Runner drives.
type Call struct {
	Operation Operation
	Caller    request.Caller // may be nil

	runner  *Runner // set while the call is pending
	counted bool    // in Runner.waiting
	waiter  *waiter // set between Runner.Start and Runner.Wait

	ignoreDrain func() bool // set once the call has waited its turn
}

func (c *Call) waitsItsTurn() bool {
	q, ok := c.Operation.(queuer)
	return ok && q.WaitsItsTurn()
}

// Release stops counting a call as waiting, and frees its place in a queue. A Runner does so when the call ends, so only a
// driver that drops a pending call needs it.
func (c *Call) Release() {
	if c.runner == nil {
		return
	}
	if c.waitsItsTurn() || AsksOwner(c.Operation) {
		c.Operation.Cancel(c.runner.now())
	}
	if c.counted {
		c.runner.waiting.Add(-1)
	}
	if c.ignoreDrain != nil {
		c.ignoreDrain()
	}
	c.runner = nil
	c.counted = false
	c.ignoreDrain = nil
}

// Runner drives Operations in real time. An enforcer has one. It is safe for concurrent use.
type Runner struct {
	// Yield is called before each decision with its caller, which may be nil. It may let other goroutines run first. Set it before the first call.
	Yield func(request.Caller)

	now     func() limit.Instant
	waiting atomic.Int64 // pending calls
	waiters sync.Pool    // of *waiter

	serving context.Context // ends with Drain
	drain   context.CancelFunc
}

// NewRunner returns a Runner that reads the time from now.
func NewRunner(now func() limit.Instant) *Runner {
	r := &Runner{now: now, Yield: func(request.Caller) {}}
	r.serving, r.drain = context.WithCancel(context.Background())
	r.waiters.New = func() any { return &waiter{woken: make(chan struct{}, 1), timer: time.NewTimer(time.Hour)} }
	return r
}

// Drain ends the calls that wait their turn, now and later, as if their callers had left. Call it when the enforcer is about
// to stop, so that the callers ask another one.
func (r *Runner) Drain() { r.drain() }

// Step advances a call without blocking. While the call is pending, step it again when w is woken,
// and when its Timeout has dropped to 0.
func (r *Runner) Step(c *Call, w Waiter) (pending bool, err error) {
	now := r.now()
	op := c.Operation
	switch {
	case hasLeft(c.Caller):
		op.Cancel(now)
		err = ErrCallerLeft
	case c.runner != nil && op.Timeout(now) == 0 && !AsksOwner(op):
		err = op.Expire(now)
	default:
		pending, err = op.Step(now, w)
	}
	if pending {
		pending, err = r.admit(now, c, w)
	}
	if !pending {
		c.Release()
	}
	return pending, err
}

// admit decides whether a pending call may go on waiting. It cancels a queued call if the enforcer is draining, and expires
// any other call if too many calls already wait.
func (r *Runner) admit(now limit.Instant, c *Call, w Waiter) (pending bool, err error) {
	c.runner = r
	queued := c.waitsItsTurn()
	if queued && c.ignoreDrain == nil {
		c.ignoreDrain = context.AfterFunc(r.serving, panics.Func(w.Wake))
	}
	counts := !queued && !AsksOwner(c.Operation)
	switch {
	case queued && r.serving.Err() != nil:
		c.Operation.Cancel(now)
		return false, ErrCallerLeft
	case !counts && c.counted:
		c.counted = false
		r.waiting.Add(-1)
	case counts && !c.counted:
		c.counted = true
		if r.waiting.Add(1) > maxWaiting {
			return false, c.Operation.Expire(now)
		}
	}
	return true, nil
}

// Timeout returns how much longer a pending call may wait. Ask again after that time, because the
// wait may have been extended.
func (r *Runner) Timeout(c *Call) time.Duration { return c.Operation.Timeout(r.now()).Duration() }

// Cancel ends a pending call whose caller has left.
func (r *Runner) Cancel(c *Call) {
	c.Operation.Cancel(r.now())
	c.Release()
}

// Run blocks until an operation has ended.
func (r *Runner) Run(caller request.Caller, op Operation) error {
	c := Call{Operation: op, Caller: caller}
	if pending, err := r.Start(&c); !pending {
		return err
	}
	return r.Wait(&c)
}

// Start makes the first attempt at a call, without waiting for other enforcers. If the call is pending, pass it to Wait.
func (r *Runner) Start(c *Call) (pending bool, err error) {
	r.Yield(c.Caller)
	w := r.waiters.Get().(*waiter)
	w.clear()
	if pending, err = r.Step(c, w); pending {
		c.waiter = w
	} else {
		r.waiters.Put(w)
	}
	return pending, err
}

// Wait blocks until a call that Start left pending has ended. It notices at once that the caller leaves, so that
// the call keeps no place in a queue, and gets no slot.
func (r *Runner) Wait(c *Call) error {
	w := c.waiter
	c.waiter = nil
	defer r.waiters.Put(w)
	defer w.timer.Stop()
	for {
		var left <-chan struct{}
		if !AsksOwner(c.Operation) { // that wait is too short to be worth a channel
			left = doneOf(c.Caller)
		}
		w.timer.Reset(r.Timeout(c))
		select {
		case <-left:
		case <-w.woken:
		case <-w.timer.C:
			if !hasLeft(c.Caller) && r.Timeout(c) > 0 {
				continue // the engine still has the waiter
			}
		}
		w.clear()
		if pending, err := r.Step(c, w); !pending {
			return err
		}
	}
}

// waiter serves one call at a time, and is reused. A late wake-up for an earlier call only makes the
// current one step once more.
type waiter struct {
	woken chan struct{}
	timer *time.Timer
}

// clear drops wake-ups from before the next step. Otherwise a waiter that was woken twice would
// step twice, and then be woken twice again.
func (w *waiter) clear() {
	select {
	case <-w.woken:
	default:
	}
}

// Wake signals the goroutine that waits for the call to try again. It never blocks.
func (w *waiter) Wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}
