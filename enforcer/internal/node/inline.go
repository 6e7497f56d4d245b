package node

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// Inline decides the requests of a proxy in the same process, such as Envoy. Its methods never block,
// so the proxy can call them in the thread that serves the request. Get one from Enforcer.Inline.
type Inline struct {
	frontend *call.Frontend
	clock    *clock.Clock
	opened   *atomic.Bool
	stopping *atomic.Bool
	status   func(*request.Answer) int
	logs     func() bool                              // whether the log of denials is on
	observe  func(outcome string, took time.Duration) // nil without an admin port, which serves the metrics
}

// InlineCall is one request of the proxy, and its answer. Call Reset before you use it again.
type InlineCall struct {
	Request request.Request
	Answer  request.Answer

	// ReserveFor is for a request whose cost is known later: how long its tokens stay reserved. End
	// then charges the real cost. With 0, the cost of Request is final.
	ReserveFor time.Duration

	// KeptAlive promises that the proxy calls Inline.KeepAlive as soon as the request is admitted. Its slots then return
	// within 30 s if this process dies or freezes. Otherwise that takes the timeout of their limit.
	KeptAlive bool

	state call.Inline
	began limit.Instant

	unavailableStatus int // 0 unless a limit could not be checked
}

// Held is what a request has until it ends: slots of limits on requests in flight, and reserved tokens.
type Held struct{ exchange *call.Exchange }

// Inline returns the front end for a proxy in this process.
func (e *Enforcer) Inline() *Inline {
	e.inline.Store(true)
	p := &Inline{frontend: e.frontend("envoy"), clock: e.clock, opened: &e.opened, stopping: &e.stopping, status: e.statusOf, logs: e.denials.On}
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
// With Request.MaxWait, the outcome is request.Abandoned if the enforcer stops while the request has to wait its turn.
// Do not admit it.
//
// An error means that the pool has no memory to reserve tokens. Nothing is charged then.
func (p *Inline) Decide(c *InlineCall, w lease.Waiter) (waits bool, err error) {
	if p.observe != nil && c.began == 0 {
		c.began = p.clock.Now()
	}
	c.state.Leased = c.KeptAlive
	waits, err = p.frontend.Step(&c.state, &c.Request, &c.Answer, c.ReserveFor, w)
	if !waits && c.state.Exchange().Bodies().Awaited() {
		c.began = 0 // the decision at the body is the one that counts
	} else if !waits && err == nil {
		p.recordLatency(c)
		if c.Answer.Unavailable() {
			c.unavailableStatus = p.status(&c.Answer)
		}
	}
	return waits, err
}

// Status returns the HTTP status of a denied or abandoned request.
func (c *InlineCall) Status() int {
	switch {
	case c.unavailableStatus != 0:
		return quotafields.ClientStatus(&c.Answer, c.unavailableStatus)
	case c.Answer.Outcome == request.Abandoned:
		return http.StatusServiceUnavailable
	}
	return quotafields.ClientStatus(&c.Answer, quotafields.Status(&c.Answer))
}

// DeniedBy returns the name of the limit that has denied a request, for the proxy's access log. It is "" while the log of
// denials is off.
func (p *Inline) DeniedBy(c *InlineCall) string {
	if q := c.Answer.Verdict.Quota; c.Answer.Outcome == request.Denied && q != nil && p.logs() {
		return quotafields.FullName(q)
	}
	return ""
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
		p.observe(c.Answer.Outcome.String(), (p.clock.Now().Sub(c.began) - c.Answer.Waited).Duration())
	}
}

// Held returns what a decided request has until it ends. Pass it to End. It returns nil if there is
// nothing to end.
func (c *InlineCall) Held() *Held {
	if x := c.state.Exchange(); x != nil {
		return &Held{x}
	}
	return nil
}

// Needs returns the parts of the response that EndWithResponse reads.
func (h *Held) Needs() request.Needs { return h.exchange.Needs() }

// Bodies is for the Envoy module, which sets Request.Body. It returns nil unless a limit reads a body. If the result
// asks for a decision, pass the same InlineCall to Decide again.
func (h *Held) Bodies() *call.Bodies { return h.exchange.Bodies() }

// ReadsRequest reports whether EndWithResponse needs the request.
func (h *Held) ReadsRequest() bool { return h.exchange.ReadsRequest() }

// KeepAlive renews the slots and reserved tokens of a request until End, or until the enforcer stops. Their timeouts
// then matter only if this process dies.
func (p *Inline) KeepAlive(h *Held) { h.exchange.KeepAlive(p.stopping) }

// End returns the slots of a request that has ended, and charges its real cost. With a negative cost, the
// reserved tokens stay charged. So do those of limits with a response cost. End does not wait for other enforcers.
func (p *Inline) End(h *Held, cost int64) { p.EndWithResponse(h, cost, nil, nil) }

// EndWithResponse is End, and gives each limit with a response cost its own cost. The request may be nil unless
// h.ReadsRequest.
func (p *Inline) EndWithResponse(h *Held, cost int64, req *request.Request, resp *request.Response) {
	h.exchange.EndWithCost(cost, req, resp)
}
