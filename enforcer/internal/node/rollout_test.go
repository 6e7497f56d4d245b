package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
)

// Forward auth waits only 100 ms for an owner. The volumes make the pool confirm its seed.
func TestARolloutDeniesNoNewClientOfAnExactQuota(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web},
  spec: {domain: web, limits: [{name: monthly, key: ["request.headers['x-customer']"], sharing: Exact, onUnreachable: Deny,
    algorithm: FixedWindow, rate: {requests: 10, per: Month}}]}}`)
		pool := enforcertest.StartPool(t, 3, enforcer.Options{Policies: policies, Storage: t.TempDir()})
		clients := &newClients{t: t}
		var stop []func()
		for _, e := range pool {
			stop = append(stop, clients.sendTo(e))
		}
		for i, e := range pool {
			clients.await(300)
			stop[i]()
			e.Stop()
			clients.await(100)
			defer clients.sendTo(enforcertest.Start(t, e.Options))()
		}
		clients.await(300)
	})
}

// newClients each send one request through forward auth, which must be admitted.
type newClients struct {
	t     *testing.T
	count atomic.Int64
}

// sendTo sends a client to an enforcer every 20 ms.
func (c *newClients) sendTo(e *enforcertest.Enforcer) (stop func()) {
	var stopped atomic.Bool
	var calls sync.WaitGroup
	calls.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); !stopped.Load(); <-tick {
			calls.Go(func() {
				if err := c.call(e); err != nil {
					c.t.Errorf("%s: %v", e.Options.Node, err)
				}
			})
		}
	})
	return func() {
		stopped.Store(true)
		calls.Wait()
	}
}

func (c *newClients) call(e *enforcertest.Enforcer) error {
	client := c.count.Add(1)
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+e.Addresses().HTTP+"/v1/auth/web", http.NoBody)
	if err != nil {
		return err
	}
	r.Header.Set("X-Customer", fmt.Sprint(client))
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if left := answer.Header.Get("X-Ratelimit-Remaining"); answer.StatusCode != http.StatusOK || left != "9" {
		return fmt.Errorf("client %d gets %s with %q tokens left", client, answer.Status, left)
	}
	return nil
}

// await waits for a number of further clients.
func (c *newClients) await(more int64) {
	want := c.count.Load() + more
	enforcertest.Soon(c.t, "the clients", func() error {
		if got := c.count.Load(); got < want {
			return fmt.Errorf("%d of %d have called", got, want)
		}
		return nil
	})
}

// A Deployment stops the next old enforcer as soon as a new one is ready.
func TestANewEnforcerIsNotReadyDuringTheStopOfAnother(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		options := enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots)}
		pool := startPool(t, 3, options)
		pool[0].takeSlot("/") // keeps it running
		pool[0].BeginStop()
		options.Node = "new"
		options.Peers = pool[0].Options.Peers
		began := time.Now()
		successor := launch(t, options)
		enforcertest.Soon(t, "the reason", func() error {
			if err := successor.get("/readyz", nil); err == nil || !strings.Contains(err.Error(), "a stopping enforcer") {
				return errors.Join(errNotYet, err)
			}
			return nil
		})
		successor.AwaitReady()
		if took := time.Since(began); took < lifecycle.LeaveTime || took > lifecycle.LeaveTime+time.Second {
			t.Errorf("it is ready after %v, want %v: a peer that only waits for a long request must not delay it further", took, lifecycle.LeaveTime)
		}
	})
}
