package client_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const policies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: per-user, key: ["descriptor['user']"], rate: {requests: 10, per: 1h}, refunds: Allow}
  - {name: per-address, key: [source.address], when: ["request.path.startsWith('/shop')"], rate: {requests: 2, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: exports, namespace: shop}
spec:
  domain: exports
  limits:
  - {name: parallel, key: ["descriptor['user']"], inFlight: {requests: 1, timeout: 1m}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: uploads, namespace: shop}
spec:
  domain: uploads
  limits:
  - {name: parallel, inFlight: {requests: 1, timeout: 1h}}
  - {name: parallel-per-path, key: [request.path], inFlight: {requests: 5, timeout: 1h}}
  - {name: metered, when: ["request.path == '/metered'"], rate: {requests: 2, per: 24h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: grpc, namespace: shop}
spec:
  domain: grpc
  limits:
  - {name: per-method, key: [request.path], rate: {requests: 1, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: free, namespace: shop}
spec:
  domain: free
  limits:
  - {name: per-user, key: ["descriptor['user']"], rate: {requests: 1000000000, per: 1s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: api, namespace: shop}
spec:
  domain: api
  limits:
  - name: per-key
    key: ["request.headers['x-api-key']"]
    rate: {requests: 10, per: 24h}
    overrides:
    - {key: [gold], rate: {requests: 50, per: 24h}}
    - {key: [staff], unlimited: true}
    - {key: [banned], deny: true}
  - {name: search, key: [source.address], when: ["request.path == '/search'"], rate: {requests: 2, per: 24h}}
  - {name: per-host, key: ["request.headers['host']"], when: ["request.headers['host'] == 'small.example'"], rate: {requests: 1, per: 24h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  domain: models
  limits:
  - {name: tokens, key: ["descriptor['user']"], rate: {requests: 10000, per: Year}, algorithm: FixedWindow, charge: Always}
`

// start runs an enforcer with the policies above.
func start(t testing.TB) *enforcertest.Enforcer {
	t.Helper()
	return startWith(t, enforcer.Options{}, policies)
}

func startWith(t testing.TB, o enforcer.Options, policies string) *enforcertest.Enforcer {
	t.Helper()
	o.Node = "node"
	o.Policies = enforcertest.PolicyFile(t, policies)
	return enforcertest.Start(t, o)
}

// connect returns a client. Tests on a busy machine need a long timeout.
func connect(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	if o.Timeout == 0 {
		o.Timeout = wait.Patience
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func user(domain, name string) client.Request {
	return client.Request{Domain: domain, Descriptor: client.Descriptor{"user": name}}
}

// link leads to an enforcer in this process. It can fail.
type link struct {
	enforcer  atomic.Pointer[enforcertest.Enforcer]
	down      atomic.Bool
	lastCheck atomic.Pointer[limitsv1.Request]
}

var errDown = errors.New("the pool is down")

func linkTo(e *enforcertest.Enforcer) *link {
	l := &link{}
	l.enforcer.Store(e)
	return l
}

func through[In, Out any](ctx context.Context, l *link, in In, call func(*enforcer.Enforcer, context.Context, In) (Out, error)) (out Out, err error) {
	if l.down.Load() {
		return out, errDown
	}
	return call(l.enforcer.Load().Enforcer, ctx, in)
}

func (l *link) Check(ctx context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	l.lastCheck.Store(r)
	return through(ctx, l, r, (*enforcer.Enforcer).Check)
}

func (l *link) Reserve(ctx context.Context, r *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	return through(ctx, l, r, (*enforcer.Enforcer).Reserve)
}

func (l *link) Settle(ctx context.Context, r *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	return through(ctx, l, r, (*enforcer.Enforcer).Settle)
}

func (l *link) Renew(ctx context.Context, r *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	return through(ctx, l, r, (*enforcer.Enforcer).Renew)
}
