package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// backWithin is how long limits may take to return after the release and the policies are applied
// again.
const backWithin = 30 * time.Second

// crds deletes the CRDs, and with them all pools and policies.
var crds = []string{"delete", "crd", "enforcerpools.sluice.dev", "ratelimitpolicies.sluice.dev"}

// losses are things that someone deletes, each alone.
var losses = []struct {
	name string
	lose func(ctx context.Context, c *cluster) error
}{
	{"pool", func(ctx context.Context, _ *cluster) error {
		return kubectl(ctx, "delete", "epool", "default", "-n", system)
	}},
	{"CRDs", func(ctx context.Context, _ *cluster) error { return kubectl(ctx, crds...) }},
	{"CRDs, and the manager restarts", func(ctx context.Context, c *cluster) error {
		if err := errors.Join(kubectl(ctx, crds...), kubectl(ctx, "delete", "pod", "-n", system, "-l", manager)); err != nil {
			return err
		}
		err := await(ctx, "the new manager to wait", func() error {
			return contains(ctx, "the API server has no kind EnforcerPool", "logs", "-n", system, "-l", manager)
		})
		return err
	}},
	{"manager", func(ctx context.Context, _ *cluster) error {
		return kubectl(ctx, "delete", "deployment", "-n", system, "-l", manager)
	}},
}

// returning is a policy that differs after each loss, so only a working manager can put it in
// force.
const returning = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: returning, namespace: shop}
spec:
  domain: returning
  limits: [{name: all, rate: {requests: %d, per: 24h}}]
`

// loseEach deletes one thing after another. Each time it applies the release and the policies again,
// and waits until limits are back.
func (c *cluster) loseEach(t *testing.T, what release) {
	for i, l := range losses {
		t.Run(l.name, func(t *testing.T) {
			ctx := t.Context()
			if err := l.lose(ctx, c); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if err := what.apply(ctx); err != nil {
				t.Fatal(err)
			}
			if err := await(ctx, "kubectl to know the kinds again", func() error {
				return kubectl(ctx, "apply", "--server-side", "-f", "config/samples/per-client.yaml")
			}); err != nil {
				t.Fatal(err)
			}
			c.apply(t, fmt.Sprintf(returning, 5+i))
			c.applyLimits(t)
			if err := errors.Join(
				kubectl(ctx, "wait", "--for=condition=Ready", "rlp/returning", "rlp/storefront", "-n", "shop", "--timeout=90s"),
				c.awaitDenied(ctx, "returning", "anyone"),
			); err != nil {
				t.Fatal(err)
			}
			took := time.Since(began)
			t.Logf("limits were back after %.1f s", took.Seconds())
			if took > backWithin {
				t.Errorf("limits were back after %.1f s, want %s at most", took.Seconds(), backWithin)
			}
			c.managerNeverFailed(t)
			if err := c.awaitSettled(ctx, poolSize); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// managerNeverFailed checks that the manager did not end. Kubernetes would wait longer before each
// restart.
func (c *cluster) managerNeverFailed(t *testing.T) {
	t.Helper()
	pods, err := c.pods(t.Context(), manager)
	if err != nil {
		t.Fatal(err)
	}
	for i := range pods {
		if n := restarts(&pods[i]); n > 0 {
			t.Errorf("%s was restarted %d times", pods[i].Name, n)
		}
	}
}

// awaitDenied sends requests of a client to the pool's Service, until one is denied.
func (c *cluster) awaitDenied(ctx context.Context, domain, client string) error {
	return await(ctx, "the first 429 of "+domain, func() error {
		url, err := c.serviceURL(ctx) // a new pool has a new one
		if err != nil {
			return err
		}
		var code int
		for range 30 { // the bucket of the sample holds 10
			if code, err = get(ctx, url+"/v1/auth/"+domain, client); err != nil || code == http.StatusTooManyRequests {
				return err
			}
		}
		return fmt.Errorf("of 30 requests none was denied; the last answer is %d", code)
	})
}

// contains returns an error unless kubectl prints a text.
func contains(ctx context.Context, want string, args ...string) error {
	out, err := command(ctx, "", "kubectl", args...)
	if err == nil && !strings.Contains(out, want) {
		err = fmt.Errorf("kubectl %s prints no %q, but\n%s", strings.Join(args, " "), want, out)
	}
	return err
}
