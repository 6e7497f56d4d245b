package client

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// errOutdated means that a request omits headers, and that the limits have changed. It was not charged.
var errOutdated = errors.New("the limits have changed")

// invalidError says why a request cannot be decided, whatever the limits say.
type invalidError struct{ domain, reason string }

func (e invalidError) Error() string {
	return fmt.Sprintf("domain %q: the request is invalid: %s", e.domain, e.reason)
}

// query is a request for an enforcer, with the description of its domain at that time. The description may be nil.
type query struct {
	*limitsv1.Request
	known *description
}

func (c *Client) newQuery(m *limitsv1.Request, known *description) query {
	m.WithRate = c.options.Fallback.learns()
	if known != nil {
		m.KnownDescription = &known.digest
	} else {
		m.KnownDescription = new(uint64)
	}
	return query{m, known}
}

// validate returns the reason not to send a request.
func (q query) validate(ctx context.Context) error {
	if s := sizeOf(q.Request); !s.fitsBatch() {
		return invalidError{q.GetDomain(), fmt.Sprintf(
			"it has %d bytes in %d headers and entries: send at most %d bytes and %d of them", s.bytes, s.values, maxBytes, maxValues)}
	}
	return ctx.Err()
}

// check decides a request with a cost of n. If it takes slots, the caller must release the hold, which is nil
// without slots.
func (c *Client) check(ctx context.Context, q query, n int64) (Decision, *Hold, error) {
	if err := q.validate(ctx); err != nil {
		return Decision{}, nil, err
	}
	if n != 1 { // the default
		q.Cost = new(n)
	}
	limited := ctx
	if c.options.MaxWait > 0 && n > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, c.allowWait(q))
		defer cancel()
	}
	answer, err := c.enforcer.Check(limited, q.Request)
	err = markCertificate(err)
	if err != nil || ctx.Err() != nil {
		c.discard(answer) // an enforcer in this process may decide just after the timeout
	}
	var conflict string
	if err != nil { // otherwise the enforcer has looked for one
		conflict = q.known.conflict(q.Request)
	}
	switch {
	case ctx.Err() != nil:
		return Decision{}, nil, ctx.Err()
	case refused(err):
		return Decision{}, nil, markRefusal(err)
	case answer.GetPermissionDenied():
		return Decision{}, nil, fmt.Errorf("domain %q: %w", q.GetDomain(), refusedError{status.New(codes.PermissionDenied, answer.GetError())})
	case rejected(err):
		return Decision{}, nil, invalidError{q.GetDomain(), err.Error()}
	case conflict != "":
		return Decision{}, nil, invalidError{q.GetDomain(), headers.ConflictMessage(conflict)}
	case err != nil:
		return c.fallBack(q, n, err), nil, nil
	}
	c.learn(q, n, answer)
	switch {
	case answer.GetError() != "":
		return Decision{}, nil, invalidError{q.GetDomain(), answer.GetError()}
	case answer.GetSendAgain():
		return Decision{}, nil, errOutdated
	}
	return decisionOf(answer), c.keepSlots(q.Request, answer), nil
}

// learn keeps what an answer says about the limits and the client.
func (c *Client) learn(q query, cost int64, answer *limitsv1.Decision) {
	current := q.known
	if answer.GetDescription() != nil {
		current = c.descriptions.set(q.GetDomain(), answer.GetDescription())
	}
	if current == nil || answer.GetError() != "" || answer.GetSendAgain() {
		return
	}
	if answer.GetAdmitted() {
		c.denials.forget(current, q.Request)
	} else {
		c.denials.remember(current, q.Request, cost, answer)
	}
	c.options.Fallback.learn(current, q.Request, answer)
}

// fallBack decides a request that no enforcer has answered.
func (c *Client) fallBack(q query, cost int64, cause error) Decision {
	if q.known == nil { // the first answer may have arrived meanwhile
		q.known = c.descriptions.get(q.GetDomain())
	}
	d, denied := c.denials.find(q.known, q.Request, cost)
	switch {
	case denied:
	case q.wasWaiting(cause):
		d = Deny.decide(q.known, q.Request, cost)
	default:
		d = c.options.Fallback.decide(q.known, q.Request, cost)
	}
	d.Alone = true
	d.Cause = cause
	c.reporter.fallback(q.GetDomain(), d)
	return d
}
