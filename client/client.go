package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// DefaultTimeout is the default of Options.Timeout. A limit must not slow down the requests that it
// protects.
const DefaultTimeout = 15 * time.Millisecond

// Options configure a Client.
type Options struct {
	// Target is where the enforcers are: a gRPC target such as
	// dns:///default-enforcers.sluice-system:8081, or a list of addresses host:port, separated by commas.
	// Use the headless Service, which lists all of them.
	Target string

	// Enforcer is an enforcer in this process, instead of Target. An *enforcer.Enforcer has these
	// methods.
	Enforcer Enforcer

	// TLS is the configuration for TLS. If it is nil, the client uses plain text.
	TLS *tls.Config

	// TokenFile is a file with a ServiceAccount token of the audience "sluice", for a pool with
	// protection Restricted. The client reads it again when the kubelet replaces it. It needs Target.
	TokenFile string

	// Timeout is how long Allow waits for an answer. The default is DefaultTimeout.
	Timeout time.Duration

	// Fallback decides when no enforcer answers in time. The default is Admit.
	Fallback Fallback

	// Log receives each ErrRefused that no function can return, at most one a minute: those of Handler,
	// of the interceptors, and of holds in the background. The default is slog.Default.
	Log *slog.Logger
}

// Enforcer decides requests. The methods are those of the gRPC service sluice.limits.v1.Limits, but
// Check has a single request.
type Enforcer interface {
	Check(context.Context, *limitsv1.Request) (*limitsv1.Decision, error)
	Reserve(context.Context, *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error)
	Settle(context.Context, *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error)
	Renew(context.Context, *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error)
}

// Client asks enforcers. It is safe for concurrent use, and concurrent calls travel together. Create
// one Client for each pool with New, and keep it.
type Client struct {
	options  Options
	enforcer Enforcer
	close    func() error

	releasing  sync.RWMutex // each release in the background has a read lock, so that Close can wait
	refusalLog rate.Sometimes
}

// New returns a Client. It connects in the background.
func New(o Options) (*Client, error) {
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Fallback == nil {
		o.Fallback = Admit
	}
	switch {
	case (o.Target == "") == (o.Enforcer == nil):
		return nil, errors.New("set either Options.Target, the address of the enforcers, or Options.Enforcer")
	case o.Timeout < 0:
		return nil, fmt.Errorf("Options.Timeout is %v: set a positive time", o.Timeout)
	case o.Enforcer != nil && o.TokenFile != "":
		return nil, errors.New("an Options.Enforcer in this process needs no credentials: remove Options.TokenFile")
	}
	c := &Client{options: o, refusalLog: rate.Sometimes{Interval: time.Minute}}
	if o.Enforcer != nil {
		c.enforcer, c.close = local{o.Enforcer, o.Timeout}, func() error { return nil }
		return c, nil
	}
	conn, err := connect(&o)
	if err != nil {
		return nil, err
	}
	conn.Connect() // otherwise the first request would wait for it
	c.enforcer, c.close = newBatcher(conn, o.Timeout, c.discard), conn.Close
	return c, nil
}

// local is an Enforcer in this process. A limit with sharing Exact may ask others, so it needs the
// timeout too.
type local struct {
	Enforcer
	timeout time.Duration
}

// Check implements Enforcer.
func (l local) Check(ctx context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	limited, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.Enforcer.Check(limited, r)
}

// Close closes the connections. It first waits up to 2 seconds until the slots of finished requests have
// returned.
func (c *Client) Close() error {
	c.releasing.Lock()
	defer c.releasing.Unlock()
	return c.close()
}

// Ready waits until an enforcer answers, or until ctx ends. A program can call it at its start, so that
// Options.Fallback does not decide the first requests. Without valid credentials it returns an ErrRefused.
func (c *Client) Ready(ctx context.Context) error {
	for {
		d, err := c.AllowN(ctx, Request{}, 0)
		if err != nil || !d.Alone {
			return err
		}
		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// Allow asks whether the limits admit a request, and charges one token if they do. The error
// describes an invalid request, or is an ErrRefused or that of ctx. If no enforcer answers within
// Options.Timeout, Options.Fallback decides.
func (c *Client) Allow(ctx context.Context, r Request) (Decision, error) { return c.AllowN(ctx, r, 1) }

// AllowN is Allow for a cost of n tokens. With 0 it only asks whether any token is left. A negative
// cost returns tokens, or an ErrRefused if a limit refuses refunds.
func (c *Client) AllowN(ctx context.Context, r Request, n int64) (Decision, error) {
	d, _, err := c.check(ctx, &r, r.message(), n)
	return d, err
}

// check sends m, the message of r, with a cost of n. If m takes slots, the caller must pass the hold to
// releaseInBackground. The hold is nil if there are no slots.
func (c *Client) check(ctx context.Context, r *Request, m *limitsv1.Request, n int64) (Decision, *Hold, error) {
	m.WithRate = c.options.Fallback.learns()
	if n != 1 { // the default
		m.Cost = &n
	}
	answer, err := c.enforcer.Check(ctx, m)
	switch {
	case ctx.Err() != nil:
		c.discard(answer)
		return Decision{}, nil, ctx.Err()
	case refused(err):
		return Decision{}, nil, markRefusal(err)
	case answer.GetPermissionDenied():
		return Decision{}, nil, fmt.Errorf("domain %q: %w", r.Domain, refusedError{status.New(codes.PermissionDenied, answer.GetError())})
	case err != nil:
		c.discard(answer) // an enforcer in this process may decide just after the timeout
		return c.options.Fallback.decide(r, n), nil, nil
	case answer.GetError() != "":
		return Decision{}, nil, fmt.Errorf("domain %q: the request is invalid: %s", r.Domain, answer.GetError())
	}
	c.options.Fallback.learn(r, answer)
	return decisionOf(answer), c.keepSlots(answer), nil
}

// Wait waits until the limits admit a request, and charges one token. It returns a *DeniedError at
// once if that would take longer than ctx allows, or forever.
func (c *Client) Wait(ctx context.Context, r Request) error { return c.WaitN(ctx, r, 1) }

// WaitN is Wait for a cost of n tokens.
func (c *Client) WaitN(ctx context.Context, r Request, n int64) error {
	return wait(ctx, func() (Decision, error) { return c.AllowN(ctx, r, n) })
}

// maxPause is the longest time between two attempts of a waiting call, if the limit says no time.
const maxPause = time.Second

// wait calls try until a request is admitted. Each further pause is up to twice as long, and random:
// otherwise all that wait for one limit would ask at the same time.
func wait(ctx context.Context, try func() (Decision, error)) error {
	for spread := 5 * time.Millisecond; ; spread = min(2*spread, maxPause) {
		d, err := try()
		if err != nil || d.Admitted {
			return err
		}
		deadline, limited := ctx.Deadline()
		if d.RetryAfter == Never || limited && time.Until(deadline) < d.RetryAfter {
			return &DeniedError{d}
		}
		if err := sleep(ctx, d.RetryAfter+rand.N(spread)); err != nil {
			return err
		}
	}
}

// sleep waits for some time, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
