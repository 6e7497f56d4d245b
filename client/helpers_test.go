package client_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
)

const policies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: per-user, key: ["descriptor['user']"], rate: {requests: 10, per: 1h}}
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
`

// start runs an enforcer until the test ends or stop is called. It listens for gRPC at an address.
func start(t testing.TB, address string) (e *enforcer.Enforcer, stop func()) {
	t.Helper()
	return startWith(t, enforcer.Options{RLSListen: address})
}

// startWith is start with more options.
func startWith(t testing.TB, o enforcer.Options) (e *enforcer.Enforcer, stop func()) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.yaml")
	if err := os.WriteFile(path, []byte(policies), 0o600); err != nil {
		t.Fatal(err)
	}
	const any = "127.0.0.1:0"
	o.Node, o.Policies, o.HTTPListen, o.GossipListen, o.AdminListen = "node", path, any, any, any
	e, err := enforcer.New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	stop = func() {
		cancel()
		err := <-done
		done <- err
		if err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	poll := time.NewTicker(time.Millisecond)
	defer poll.Stop()
	for front := e.Inline(); !front.Ready(); { // a Client in this process does not wait for it
		<-poll.C
	}
	return e, stop
}

// connect returns a client. Tests on a busy machine need a long timeout.
func connect(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	if o.Timeout == 0 {
		o.Timeout = 10 * time.Second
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
