package client_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

const fiveLogins = `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: login, namespace: shop}
spec:
  domain: login
  limits:
  - name: per-user
    key: ["request.headers['x-user']"]
    rate: {requests: 5, per: 1m}
`

func TestBatchesToSeveralEnforcersGetExactlyASmallLimit(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		var clients []*client.Client
		for _, e := range enforcertest.StartPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, fiveLogins)}) {
			clients = append(clients, connect(t, client.Options{Target: e.Addresses().RLS}))
		}
		var admitted [10]atomic.Int64
		var all sync.WaitGroup
		for i := range 21 * len(admitted) {
			all.Go(func() {
				user := i % len(admitted)
				d, err := clients[i%3].Allow(t.Context(), client.Request{Domain: "login", Headers: map[string]string{"x-user": fmt.Sprint(user)}})
				if err != nil || d.Alone {
					t.Errorf("%+v, %v", d, err)
				}
				if d.Admitted {
					admitted[user].Add(1)
				}
			})
		}
		all.Wait()
		for user := range admitted {
			if n := admitted[user].Load(); n != 5 {
				t.Errorf("user %d gets %d requests, want 5", user, n)
			}
		}
	})
}
