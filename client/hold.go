package client

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	// holdTimeout is when a hold ends after its process has died. A living process renews its holds
	// three times as often.
	holdTimeout = 30 * time.Second

	// firstRenewal is when the slots of a check are first renewed. They last only 5 seconds until then,
	// so a renewal that fails is repeated at the same interval.
	firstRenewal = time.Second

	// holdPatience is how long Reserve and Release wait for an enforcer.
	holdPatience = 2 * time.Second
)

// Unknown is the cost of a reservation without an estimate. Each limit then reserves what its recent
// requests took.
const Unknown int64 = -1

// Hold has reserved tokens or a slot. It lasts until Settle or Release, and ends 30 seconds after its
// process dies.
type Hold struct {
	client *Client
	id     string
	cost   int64

	mu       sync.Mutex
	renew    *time.Timer   // nil after the end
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
	return hold, nil
}

func (c *Client) reserve(ctx context.Context, r *Request, cost int64) (*Hold, Decision, error) {
	m := r.message()
	if cost != Unknown {
		m.Cost = &cost
	}
	limited, cancel := context.WithTimeout(ctx, holdPatience)
	defer cancel()
	answer, err := c.enforcer.Reserve(limited, &limitsv1.ReserveRequest{Request: m, Timeout: durationpb.New(holdTimeout), KeepEstimate: r.KeepEstimate})
	switch {
	case ctx.Err() != nil:
		return nil, Decision{}, ctx.Err()
	case invalid(err), refused(err):
		return nil, Decision{}, markRefusal(err)
	case err != nil:
		d := c.options.Fallback.decide(r, max(cost, 1))
		return &Hold{client: c}, d, nil
	}
	d := decisionOf(answer.GetDecision())
	hold := &Hold{client: c, id: answer.GetHold(), cost: max(cost, 0)}
	if d.Admitted && hold.id != "" {
		hold.startRenewing(holdTimeout / 3)
	}
	return hold, d, nil
}

// keepSlots returns a hold that renews the slots of an answer, or nil for an answer without slots.
func (c *Client) keepSlots(answer *limitsv1.Decision) *Hold {
	if answer.GetHold() == "" {
		return nil
	}
	hold := &Hold{client: c, id: answer.GetHold()}
	hold.startRenewing(firstRenewal)
	return hold
}

// discard returns the slots of an answer that came too late. The answer may be nil.
func (c *Client) discard(answer *limitsv1.Decision) {
	if id := answer.GetHold(); id != "" {
		c.releaseInBackground(&Hold{client: c, id: id})
	}
}

// releaseInBackground releases a hold without delaying the caller. The hold may be nil.
func (c *Client) releaseInBackground(h *Hold) {
	if h == nil {
		return
	}
	awaited := c.releasing.TryRLock() // fails only during Close
	go func() {
		if awaited {
			defer c.releasing.RUnlock()
		}
		h.Release()
	}()
}

func (h *Hold) startRenewing(interval time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.interval, h.renew = interval, time.AfterFunc(interval, h.again)
}

// again renews the hold, until it ends.
func (h *Hold) again() {
	ctx, cancel := context.WithTimeout(context.Background(), holdTimeout/3)
	defer cancel()
	_, err := h.client.enforcer.Renew(ctx, &limitsv1.RenewRequest{Hold: h.id, Timeout: durationpb.New(holdTimeout)})
	if refused(err) {
		h.client.logRefusal(markRefusal(err))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.interval = holdTimeout / 3
	}
	if h.renew != nil && !gone(err) {
		h.renew.Reset(h.interval)
	}
}

// invalid reports whether an enforcer rejects a request, whatever the limits say.
func invalid(err error) bool { return status.Code(err) == codes.InvalidArgument }

// gone reports whether a hold has ended.
func gone(err error) bool {
	code := status.Code(err)
	return code == codes.NotFound || code == codes.FailedPrecondition
}

// Settle ends the hold with the real cost. 0 returns all tokens, unless the hold has a slot: then it returns
// only the slot. You can repeat a Settle that failed: only the first one counts.
//
// Long limits and budgets accept a settlement for 24 hours, even if the hold has expired meanwhile. If the request
// has no such limit, the error for an expired hold has the code FailedPrecondition.
func (h *Hold) Settle(ctx context.Context, cost int64) error {
	h.mu.Lock()
	if h.renew != nil {
		h.renew.Stop()
		h.renew = nil
	}
	h.mu.Unlock()
	if h.id == "" {
		return nil // granted without an enforcer
	}
	_, err := h.client.enforcer.Settle(ctx, &limitsv1.SettleRequest{Hold: h.id, Cost: cost})
	return markRefusal(err)
}

// Release returns the slot. Limits on tokens keep the reserved cost. If no enforcer answers, the hold
// ends by itself.
func (h *Hold) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), holdPatience)
	defer cancel()
	if err := h.Settle(ctx, h.cost); refused(err) {
		h.client.logRefusal(err)
	}
}
