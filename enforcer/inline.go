package enforcer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/internal/clock"
	"github.com/sluice-dev/sluice/enforcer/internal/guard"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Inline decides the requests of a proxy in the same process, such as Envoy. Its methods never block,
// so the proxy can call them in the thread that serves the request. Get one from Enforcer.Inline.
type Inline struct {
	frontend *call.Frontend
	clock    *clock.Clock
	opened   *atomic.Bool
	stopping *atomic.Bool
	observe  func(outcome string, took time.Duration) // nil without an admin port, which serves the metrics
}

// InlineCall is one request of the proxy, and its answer. Call Reset before you use it again.
type InlineCall struct {
	Request request.Request
	Answer  request.Answer

	// ReserveFor is for a request whose cost is known later: how long its tokens stay reserved. End
	// then charges the real cost. With 0, the cost of Request is final.
	ReserveFor time.Duration

	state call.Inline
	began limit.Instant
}

// Held is what a request has until it ends: slots of limits on requests in flight, and reserved tokens.
type Held struct {
	holds   call.Holds
	timeout time.Duration // the shortest one of the holds

	mu      sync.Mutex
	renewal *time.Timer // nil before KeepAlive, and after End
}

// renewalsPerTimeout is how often KeepAlive renews within the timeout of a hold. With 3, one renewal can fail.
const renewalsPerTimeout = 3

// minRenewalPause bounds the work for a long request with a tiny timeout.
const minRenewalPause = 30 * time.Millisecond

// Inline returns the front end for a proxy in this process.
func (e *Enforcer) Inline() *Inline {
	p := &Inline{frontend: e.frontend("envoy"), clock: e.clock, opened: &e.opened, stopping: &e.stopping}
	if e.listeners.admin != nil {
		p.observe = e.observer.Latency.Observer("envoy")
	}
	return p
}

// Ready reports whether the enforcer has its policies and the counts of its pool. Before that, do not
// call Decide.
func (p *Inline) Ready() bool { return p.opened.Load() }

// Reset prepares a call for another request. It keeps the memory of the answer.
func (c *InlineCall) Reset() {
	c.state.Release()
	*c = InlineCall{Answer: c.Answer}
}

// Decide decides a request. If another enforcer must answer first, Decide returns true. Call it again
// when w is woken, and when Timeout has dropped to 0. With a nil w, it decides in any case.
//
// An error means that the pool has no memory to reserve tokens. Nothing is charged then.
func (p *Inline) Decide(c *InlineCall, w lease.Waiter) (waits bool, err error) {
	if p.observe != nil && c.began == 0 {
		c.began = p.clock.Now()
	}
	waits, err = p.frontend.Step(&c.state, &c.Request, &c.Answer, c.ReserveFor, w)
	if !waits && err == nil {
		p.recordLatency(c)
	}
	return waits, err
}

// Timeout returns how much longer a waiting call may wait. Ask again after that time, because the wait
// may have been extended.
func (p *Inline) Timeout(c *InlineCall) time.Duration {
	return p.frontend.Runner.Timeout(&c.state.Call)
}

// Cancel ends a waiting call whose client has left. There is nothing to End afterwards.
func (p *Inline) Cancel(c *InlineCall) {
	p.frontend.Cancel(&c.state)
	p.recordLatency(c)
}

func (p *Inline) recordLatency(c *InlineCall) {
	if p.observe != nil {
		p.observe(c.Answer.Outcome.String(), p.clock.Now().Sub(c.began).Duration())
	}
}

// Held returns what a decided request has until it ends. Pass it to End. It returns nil if there is
// nothing to end.
func (c *InlineCall) Held() *Held {
	holds := c.state.Holds()
	if holds.IsZero() {
		return nil
	}
	h := &Held{holds: holds, timeout: c.ReserveFor}
	for i := range c.Answer.Applied {
		if q := c.Answer.Applied[i].Quota; q.InFlight && (h.timeout == 0 || q.Per.Duration() < h.timeout) {
			h.timeout = q.Per.Duration()
		}
	}
	return h
}

// KeepAlive renews the slots and reserved tokens of a request until End, or until the enforcer stops. Their timeouts
// then matter only if this process dies.
func (p *Inline) KeepAlive(h *Held) {
	pause := max(h.timeout/renewalsPerTimeout, minRenewalPause)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renewal = time.AfterFunc(pause, func() {
		defer guard.Recover()
		if p.stopping.Load() || !h.scheduleRenewal(pause) {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), pause)
		defer cancel()
		_ = p.frontend.Extend(ctx, h.holds, h.timeout) // after an error, the next renewal may still be in time
	})
}

// scheduleRenewal sets the time of the next renewal. It reports whether the request is still running.
func (h *Held) scheduleRenewal(pause time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.renewal != nil {
		h.renewal.Reset(pause)
	}
	return h.renewal != nil
}

func (h *Held) stopRenewing() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.renewal != nil {
		h.renewal.Stop()
		h.renewal = nil
	}
}

// End returns the slots of a request that has ended, and charges its real cost. With a negative cost, the
// reserved tokens stay charged. End does not wait for other enforcers.
func (p *Inline) End(h *Held, cost int64) {
	h.stopRenewing()
	p.frontend.End(h.holds, cost)
}
