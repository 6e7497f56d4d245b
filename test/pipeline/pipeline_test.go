// Package pipeline follows one policy from kubectl, through the manager and three enforcers, to a 429 of real proxies. It then
// runs the commands of the runbook in the same pool.
package pipeline

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// quota is the number of requests that the policy admits for each client.
const quota = 12

// policy has the same limit twice, because Envoy's rate limit filter sends descriptors instead of the request. No token
// returns during the test, and no enforcer admits a request without the owner of its count.
var policy = fmt.Sprintf(`apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: orders, namespace: shop}
spec:
  domain: shop
  limits:
  - name: by-header
    when: ["request.headers['x-api-key'] != ''"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: %[1]d, per: 720h}
    sharing: Exact
    onUnreachable: Deny
  - name: by-descriptor
    key: ["descriptor['api_key']"]
    rate: {requests: %[1]d, per: 720h}
    sharing: Exact
    onUnreachable: Deny
`, quota)

func TestAPolicyLimitsRequestsAtRealProxies(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := start(t)
	_, err := w.cluster.Kubectl(policy, "apply", "-f", "-")
	must(t, err)
	must(t, w.cluster.AwaitReady("shop", "orders"))

	for _, p := range proxies {
		t.Run(p.name, func(t *testing.T) {
			c := &client{t: t, key: p.name, address: w.startProxy(t, p)}
			wait.For(t, "the quota to be used", func() error {
				c.send()
				if c.admitted < quota {
					return fmt.Errorf("%d requests are admitted, and the last status is %d", c.admitted, c.status)
				}
				return nil
			})

			// The proxy asks the enforcers in turn. One with a count of its own would still admit the client.
			for _, e := range w.pool {
				wait.For(t, "a 429 from "+e.Name, func() error {
					before := limited(t, e)
					c.send()
					if c.status != http.StatusTooManyRequests {
						return fmt.Errorf("the status is %d", c.status)
					}
					if limited(t, e) == before {
						return errors.New("another enforcer has decided")
					}
					return nil
				})
			}

			for _, name := range keySpellings() {
				_, err := getWith(t.Context(), c.address, name, c.key)
				must(t, err)
			}

			if served := w.app.served(c.key); served != quota {
				t.Errorf("the application has served %d requests, want %d", served, quota)
			}
		})
	}
	t.Run("the runbook", func(t *testing.T) { followRunbook(t, w) })
}

// client sends requests with one API key to a proxy.
type client struct {
	t       *testing.T
	key     string
	address string

	admitted int
	status   int // of the last request
}

// send sends one request. It ends the test if the client gets more than its quota. A request may also get no decision,
// because the owner of its count is late. Then it costs nothing.
func (c *client) send() {
	c.t.Helper()
	status, err := get(c.t.Context(), c.address, c.key)
	must(c.t, err)
	c.status = status
	if status == http.StatusOK {
		c.admitted++
	}
	if c.admitted > quota {
		c.t.Fatalf("%d requests are admitted, want %d", c.admitted, quota)
	}
}
