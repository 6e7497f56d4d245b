package client

import (
	"context"
	"sync"
	"time"
	"weak"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	// holdTimeout is when a hold ends after its process has died.
	holdTimeout = 30 * time.Second

	// renewalsPerTimeout is how often a hold is renewed within its timeout.
	renewalsPerTimeout = 3

	// firstRenewal is when the slots of a check are first renewed. They last only 5 seconds until then. It is also the
	// longest pause after a renewal that has failed.
	firstRenewal = time.Second

	// holdCallTimeout is how long a call about a hold waits for an enforcer that is itself waiting for others.
	holdCallTimeout = 2 * time.Second
)

// Unknown is the cost of a reservation without an estimate. Each limit then reserves what its recent
// requests took.
const Unknown int64 = -1

// Hold has reserved tokens or a slot. It lasts until Settle or Release, even if the context of its reservation ends.
// It expires within 30 seconds after its process dies, or after the garbage collector finds it unused.
type Hold struct {
	client   *Client
	id       string            // "" if Options.Fallback has granted the hold
	request  *limitsv1.Request // nil for the slots of a check
	estimate int64             // may be Unknown
	usage    *limitsv1.Usage   // the estimate for limits that read it; may be nil
	awaited  *awaitedResponse  // nil unless a check has reserved for a response cost, or has waited for a slot

	mu       sync.Mutex
	ended    bool
	renew    *time.Timer   // nil without an id
	interval time.Duration // until the next renewal
}

// Reserve reserves an estimated cost, until Settle replaces it by the real one. It returns a
// *DeniedError if the cost does not fit. If no enforcer answers, Options.Fallback decides.
func (c *Client) Reserve(ctx context.Context, r Request, cost int64) (*Hold, error) {
	hold, d, err := c.reserve(ctx, &r, cost)
	if err == nil && !d.Admitted {
		err = &DeniedError{d}
	}
	if err != nil {
		return nil, err
	}
	return hold, nil
}

// Acquire waits for a slot of limits on requests in flight, and for one token of other limits. Call
// Release when the request has ended. The errors are those of Wait.
func (c *Client) Acquire(ctx context.Context, r Request) (*Hold, error) {
	var hold *Hold
	err := wait(ctx, func() (d Decision, err error) {
		hold, d, err = c.reserve(ctx, &r, 1)
		if d.slots { // only their callers know when the next one returns
			d.RetryAfter = 0
		}
		return d, err
	})
	if err != nil {
		return nil, err
	}
	if hold.id == "" {
		hold.estimate = 0 // like Allow, it owes nothing for the token that the fallback has granted
	}
	return hold, nil
}

func (c *Client) reserve(ctx context.Context, r *Request, cost int64) (*Hold, Decision, error) {
	q := c.newQuery(r.message(), c.descriptions.get(r.Domain))
	if cost != Unknown {
		q.Cost = &cost
	}
	if err := q.validate(ctx); err != nil {
		return nil, Decision{}, err
	}
	timeout := holdCallTimeout
	if c.options.MaxWait > 0 {
		timeout = c.allowWait(q)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	in := &limitsv1.ReserveRequest{Request: q.Request, Timeout: durationpb.New(holdTimeout), KeepEstimate: r.KeepEstimate, Usage: r.Usage.message()}
	answer, err := c.enforcer.Reserve(limited, in)
	err = markCertificate(err)
	hold := &Hold{client: c, request: q.Request, estimate: cost, usage: in.GetUsage()}
	switch {
	case ctx.Err() != nil:
		c.cancelGrant(answer)
		return nil, Decision{}, ctx.Err()
	case rejected(err):
		return nil, Decision{}, markRefusal(err)
	case err != nil:
		return hold, c.fallBack(q, max(cost, 1), err), nil
	}
	c.learn(q, cost, answer.GetDecision())
	hold.id = answer.GetHold()
	if hold.id != "" {
		hold.startRenewing(firstTimeout(answer) / renewalsPerTimeout)
	}
	return hold, decisionOf(answer.GetDecision()), nil
}

// firstTimeout returns when the first part of a new hold expires.
func firstTimeout(answer *limitsv1.ReserveResponse) time.Duration {
	if answer.GetSlotTimeout() != nil {
		return min(answer.GetSlotTimeout().AsDuration(), holdTimeout)
	}
	return holdTimeout
}

// cancelGrant cancels a hold that has not reached its caller. The answer may be nil.
func (c *Client) cancelGrant(answer *limitsv1.ReserveResponse) {
	if answer.GetHold() != "" {
		c.settler.start(&settlement{hold: answer.GetHold()})
	}
}

// keepSlots returns a hold that renews the slots and estimates of a check, or nil if it has none.
func (c *Client) keepSlots(r *limitsv1.Request, answer *limitsv1.Decision) *Hold {
	if answer.GetHold() == "" {
		return nil
	}
	hold := &Hold{client: c, id: answer.GetHold()}
	if reads := answer.GetResponseReads(); reads != nil {
		hold.awaited = &awaitedResponse{reads: reads, request: r}
	}
	hold.startRenewing(firstRenewal)
	return hold
}

// discard returns the slots and estimates of an answer that came too late. The answer may be nil.
func (c *Client) discard(answer *limitsv1.Decision) {
	if answer.GetHold() == "" {
		return
	}
	s := &settlement{hold: answer.GetHold()}
	if answer.GetResponseReads() != nil {
		s.itemized = &limitsv1.ItemizedSettlement{Response: &limitsv1.Response{NeverSent: true}}
	}
	c.settler.start(s)
}

// releaseInBackground releases a hold without delaying the caller. The hold may be nil.
func (h *Hold) releaseInBackground() {
	if h == nil {
		return
	}
	if s := h.settlement(h.estimate); s != nil {
		s.itemized = h.awaited.settlement()
		h.client.settler.start(s)
	}
}

// startRenewing renews the hold while the program can still end it. So the timer must not keep it reachable.
func (h *Hold) startRenewing(interval time.Duration) {
	c := h.client
	ref := weak.Make(h)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renew = time.AfterFunc(interval, func() {
		if h := ref.Value(); h != nil {
			h.renewOnce()
		} else {
			c.reporter.forgottenHold()
		}
	})
	h.interval = interval
}

// renewOnce renews the hold, and plans the next renewal.
func (h *Hold) renewOnce() {
	c := h.client
	ctx, cancel := context.WithTimeout(c.ctx, holdCallTimeout)
	defer cancel()
	_, err := c.enforcer.Renew(ctx, &limitsv1.RenewRequest{Hold: h.id, Timeout: durationpb.New(holdTimeout)})
	if refused(err) {
		c.reporter.refusal(markRefusal(err))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.interval = min(h.interval, firstRenewal)
	if err == nil {
		h.interval = holdTimeout / renewalsPerTimeout
	}
	if !h.ended && !gone(err) && c.ctx.Err() == nil {
		h.renew.Reset(h.interval)
	}
}

// rejected reports whether an enforcer rejects a call, whatever the limits say. That is not an outage.
func rejected(err error) bool {
	code := status.Code(err)
	return code == codes.InvalidArgument || code == codes.ResourceExhausted || refused(err)
}

// gone reports whether a hold has ended.
func gone(err error) bool {
	code := status.Code(err)
	return code == codes.NotFound || code == codes.FailedPrecondition
}

// Settle ends the hold with the real cost. 0 returns all reserved tokens, so use Release to return only a slot.
// Only the first Settle or Release counts.
//
// The cost counts even if ctx has ended, or if Options.Fallback has granted the hold. Settle waits for one attempt,
// at most until ctx ends. If no enforcer answers, it returns nil, and the client repeats the settlement in the
// background for up to an hour. An error means that the cost does not count.
//
// Long limits and budgets accept a settlement for 24 hours, even if the hold has expired meanwhile. If the request
// has no such limit, the error for an expired hold has the code FailedPrecondition.
func (h *Hold) Settle(ctx context.Context, cost int64) error {
	if cost < 0 {
		return status.Errorf(codes.InvalidArgument, "the cost is %d: settle with 0 or more, or call Release to keep the estimate", cost)
	}
	return h.deliver(ctx, h.settlement(cost))
}

// Release returns the slot. Limits on tokens keep the reserved cost. It works like Settle, and waits at most 2 seconds.
func (h *Hold) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), holdCallTimeout)
	defer cancel()
	if err := h.deliver(ctx, h.keepingEstimates()); err != nil {
		h.client.reporter.failedSettlement(h.request != nil && h.estimate != 0, err)
	}
}

// keepingEstimates returns the settlement that leaves all reserved tokens charged, or nil if there is nothing to tell the pool.
func (h *Hold) keepingEstimates() *settlement {
	s := h.settlement(h.estimate)
	if s != nil && h.usage != nil { // the cost alone would also replace the price of the usage
		s.itemized = &limitsv1.ItemizedSettlement{Usage: h.usage, Request: h.request}
		if h.estimate != Unknown {
			s.itemized.Cost = &h.estimate
		}
	}
	return s
}

// deliver sends a result of settlement.
func (h *Hold) deliver(ctx context.Context, s *settlement) error {
	if s == nil {
		return nil
	}
	err := h.client.settler.run(ctx, s)
	if err != nil { // the caller may try again
		h.mu.Lock()
		defer h.mu.Unlock()
		h.ended = false
	}
	return err
}

// settlement ends the renewals. It returns nil if there is nothing to tell the pool.
func (h *Hold) settlement(cost int64) *settlement {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return nil
	}
	h.ended = true
	if h.renew != nil {
		h.renew.Stop()
	}
	if h.id == "" && cost == 0 {
		return nil
	}
	if h.request != nil && cost != h.estimate { // tokens may return
		h.client.denials.forget(h.client.descriptions.get(h.request.GetDomain()), h.request)
	}
	return &settlement{hold: h.id, request: h.request, cost: cost}
}
