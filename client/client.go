package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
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

	// Timeout is how long an enforcer may take to answer. The default is DefaultTimeout. The client adds time for the
	// requests that it has waiting, at most one second, so that a burst does not look like an outage.
	Timeout time.Duration

	// MaxWait is how long a request may wait its turn at a limit with the field wait, on top of Timeout. The limit's upTo
	// and the deadline of the context cap it. With 0, no request waits. With MaxWait, requests are not batched.
	//
	// A request that loses its enforcer while it waits continues at another one. If none answers, it is denied as
	// Unavailable, whatever Fallback is.
	MaxWait time.Duration

	// Fallback decides when no enforcer answers in time. The default is Admit.
	Fallback Fallback

	// TrustedHops is the number of proxies between clients and this server. Handler and the interceptors then take
	// source.address from X-Forwarded-For, that many entries from its end. With 0, it is the address of the peer.
	// Set it only if every request passes these proxies: otherwise a client can choose its address.
	TrustedHops int

	// Log receives the failures that no function can return, such as the cause of a fallback or a lost cost. It gets
	// at most one message of each kind a minute. The default is slog.Default.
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
	pool     *pool // nil with Options.Enforcer

	ctx    context.Context // of the work in the background
	cancel context.CancelFunc

	descriptions descriptions
	denials      denials
	settler      settler
	reporter     reporter
}

// New returns a Client. It connects in the background.
func New(o Options) (*Client, error) { return newClient(o, connect) }

func newClient(o Options, connect func(*Options, *backlog) (*pool, error)) (*Client, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	c := &Client{options: o, reporter: reporter{log: o.Log}}
	if b := (&backlog{timeout: o.Timeout}); o.Enforcer != nil {
		c.enforcer = local{o.Enforcer, b}
	} else {
		var err error
		if c.pool, err = connect(&o, b); err != nil {
			return nil, err
		}
		c.enforcer = remote{&batcher{pool: c.pool, discard: c.discard}, c.cancelGrant}
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.settler = settler{ctx: c.ctx, enforcer: c.enforcer, reporter: &c.reporter}
	return c, nil
}

// validate sets the defaults, and returns the first error in the options.
func (o *Options) validate() error {
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Fallback == nil {
		o.Fallback = Admit
	}
	o.MaxWait = min(o.MaxWait, maxwait.Longest)
	switch {
	case (o.Target == "") == (o.Enforcer == nil):
		return errors.New("set either Options.Target, the address of the enforcers, or Options.Enforcer")
	case o.Timeout < 0:
		return fmt.Errorf("Options.Timeout is %v: set a positive time", o.Timeout)
	case o.MaxWait < 0:
		return fmt.Errorf("Options.MaxWait is %v: set how long a request may wait its turn, or 0", o.MaxWait)
	case o.TrustedHops < 0:
		return fmt.Errorf("Options.TrustedHops is %d: set the number of proxies in front of this server, or 0", o.TrustedHops)
	case o.Enforcer != nil && o.TokenFile != "":
		return errors.New("an Options.Enforcer in this process needs no credentials: remove Options.TokenFile")
	}
	return nil
}

// Close closes the connections, and stops renewing holds. It first waits up to 2 seconds for settlements in the
// background, and for the slots of finished requests to return. Options.Log gets the costs that are lost.
func (c *Client) Close() error {
	if c.ctx.Err() != nil {
		return nil
	}
	c.settler.drain(closeTimeout)
	if lost := c.settler.pendingCosts(); lost > 0 {
		c.reporter.closedWithCosts(lost)
	}
	c.cancel()
	if c.pool != nil {
		c.pool.close()
	}
	return nil
}

// readyInterval is the pause between the attempts of Ready.
const readyInterval = 10 * time.Millisecond

// Ready waits until an enforcer answers, or until ctx ends. A program can call it at its start, to find a wrong address
// or certificate early. The error then wraps that of ctx, and says why no enforcer has answered. Without valid
// credentials, Ready returns an ErrRefused at once.
func (c *Client) Ready(ctx context.Context) error {
	var cause error
	for ctx.Err() == nil {
		answer, err := c.enforcer.Check(ctx, &limitsv1.Request{Cost: new(int64)})
		switch {
		case refused(err):
			return markRefusal(err)
		case answer.GetPermissionDenied():
			return refusedError{status.New(codes.PermissionDenied, answer.GetError())}
		case err == nil:
			return nil
		case ctx.Err() == nil:
			cause = err
		}
		_ = sleep(ctx, readyInterval)
	}
	return fmt.Errorf("%w: no enforcer answers: %w", ctx.Err(), cmp.Or(cause, errNoConnection))
}

// Allow asks whether the limits admit a request, and charges one token if they do. The error
// describes an invalid request, or is an ErrRefused or that of ctx. The request is not admitted then. If no enforcer
// answers within Options.Timeout, Options.Fallback decides.
func (c *Client) Allow(ctx context.Context, r Request) (Decision, error) { return c.AllowN(ctx, r, 1) }

// AllowN is Allow for a cost of n tokens. With 0 it only asks whether any token is left. A negative
// cost returns tokens, or an ErrRefused if a limit refuses refunds.
func (c *Client) AllowN(ctx context.Context, r Request, n int64) (Decision, error) {
	d, _, err := c.check(ctx, c.newQuery(r.message(), c.descriptions.get(r.Domain)), n)
	return d, err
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
