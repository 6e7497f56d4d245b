package main

import (
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// waiter resumes a request when another enforcer has answered, or when a timeout has passed. Additional
// wake-ups do no harm: the request then asks the enforcer once more.
type waiter struct {
	mu     sync.Mutex
	resume func(late bool) // nil: the request does not wait. It must not block.
	woken  bool            // Wake was called before pause
	timer  *time.Timer
}

// Wake implements lease.Waiter.
func (w *waiter) Wake() { w.wake(false) }

func (w *waiter) wake(late bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.resume == nil {
		w.woken = true
		return
	}
	w.resume(late)
}

// prepare forgets wake-ups for an earlier request.
func (w *waiter) prepare() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.woken = false
}

// pause lets the waiter resume a request from now on, and at the latest after a timeout.
func (w *waiter) pause(timeout time.Duration, resume func(late bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resume = resume
	w.timer = time.AfterFunc(timeout, panics.Func(func() { w.wake(true) }))
	if w.woken {
		resume(false)
	}
}

// extend restarts the timer of a paused request.
func (w *waiter) extend(timeout time.Duration) { w.timer.Reset(timeout) }

// end runs f when no wake-up can call resume any more.
func (w *waiter) end(f func()) {
	w.timer.Stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resume = nil
	f()
}

// maxBlock is how long decideNow may block a thread of Envoy. Larger: an owner that hangs delays the thread's other
// requests for longer. Smaller: a busy owner makes more requests fail with 503.
const maxBlock = 200 * time.Millisecond

// decideNow is decide for a request that Envoy cannot pause. It blocks until the other enforcers have answered.
func (c *call) decideNow(p *node.Inline) decision {
	woken := make(signal, 1)
	deadline := time.Now().Add(maxBlock)
	for time.Now().Before(deadline) {
		if d := c.decide(p, woken); d != waits {
			return d
		}
		select {
		case <-woken:
		case <-time.After(min(p.Timeout(&c.InlineCall), time.Until(deadline))):
		}
	}
	return c.decide(p, nil)
}

// signal is a lease.Waiter for a blocked thread.
type signal chan struct{}

func (s signal) Wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}
