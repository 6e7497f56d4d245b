package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// There are enough customers for each pair of enforcers to keep the counts of some. Each call uses customerCost.
const (
	customerCount = 300
	customerCost  = 60
)

// customerPolicy has quotas that return nothing during a test, whatever the date.
const customerPolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: customers-%[1]s, namespace: shop}
spec:
  domain: customers
  poolRef: {name: %[1]s}
  limits:
  - {name: default, key: ["request.headers['customer']"], algorithm: SlidingWindow, rate: {requests: 1000, per: 24h}}
  - {name: exact, key: ["request.headers['customer']"], algorithm: SlidingWindow, rate: {requests: 1000, per: 24h}, sharing: Exact, onUnreachable: Deny}
`

// customers use their quotas once, and are then idle. So not even a crash may lose any of their usage.
type customers struct {
	cluster *cluster
	pool    string
	count   int
	used    int // by each of them
}

func (c *cluster) newCustomers(t *testing.T, pool string, count int) *customers {
	t.Helper()
	c.apply(t, fmt.Sprintf(customerPolicy, pool))
	shell(t, "kubectl wait --for=condition=Ready --timeout=90s -n shop rlp/customers-"+pool)
	t.Cleanup(func() {
		if err := kubectl(context.WithoutCancel(t.Context()), "delete", "-n", "shop", "rlp/customers-"+pool); err != nil {
			t.Error(err)
		}
	})
	all := &customers{cluster: c, pool: pool, count: count}
	all.spend(t)
	return all
}

// spend makes one call for each customer.
func (c *customers) spend(t *testing.T) {
	t.Helper()
	c.askForAll(t, "check", 0)
	c.used += customerCost
	if err := sleep(t.Context(), time.Second); err != nil { // a crash may lose the usage of its last second
		t.Fatal(err)
	}
}

// askForAll makes a call for each customer, and counts the limits in the answers by their usage. Shift selects other enforcers.
func (c *customers) askForAll(t *testing.T, call string, shift int) map[int]int {
	t.Helper()
	pods := c.enforcers(t)
	var mu sync.Mutex // guards usage
	usage := map[int]int{}
	calls, ctx := errgroup.WithContext(t.Context())
	calls.SetLimit(parallelCalls)
	for i := range c.count {
		calls.Go(func() error {
			answer, err := callFor(ctx, i, &pods[(i+shift)%len(pods)], call)
			mu.Lock()
			defer mu.Unlock()
			for _, l := range answer.Limits {
				usage[l.Used]++
			}
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		t.Fatal(err)
	}
	return usage
}

func (c *customers) enforcers(t *testing.T) []corev1.Pod {
	t.Helper()
	pods, err := c.cluster.pods(t.Context(), v1alpha1.LabelPool+"="+c.pool)
	if err != nil || len(pods) == 0 {
		t.Fatalf("pool %s has no pods (%v)", c.pool, err)
	}
	return pods
}

// check compares the balances of all customers with what they have used.
func (c *customers) check(t *testing.T, after string) {
	t.Helper()
	usage := c.askForAll(t, "balance", 1)
	t.Logf("after %s, the quotas by their usage: %v", after, usage)
	if usage[c.used] != 2*c.count {
		t.Errorf("want a usage of %d in all %d", c.used, 2*c.count)
	}
}

// checkDoors tries to reset, refund and back up the quotas without credentials. The plugin of an administrator must still work.
func (c *customers) checkDoors(t *testing.T) {
	t.Helper()
	expect(t, "Baseline", "get epool "+c.pool+" -n "+system+" -o jsonpath={.status.conditions[?(@.type=='Protected')].reason}")
	policy := "customers-" + c.pool
	pods := c.enforcers(t)
	for i := range pods {
		check := "http://" + net.JoinHostPort(pods[i].Status.PodIP, "8080") + "/v1/check/customers"
		wantAnswer(t, http.StatusForbidden, http.MethodPost, check, `{"headers": {"customer": "0"}, "cost": -1}`)
		reset := `{"namespace": "shop", "policy": "` + policy + `", "limit": "default", "key": ["0"]}`
		wantAnswer(t, http.StatusUnauthorized, http.MethodPut, adminURL(&pods[i])+"/v1/keys", reset)
		wantAnswer(t, http.StatusUnauthorized, http.MethodGet, adminURL(&pods[i])+"/v1/records", "")
	}
	other := c.count // an extra customer, so that the checked balances stay the same
	askFor(t, other, &pods[0], "check")
	for _, limit := range []string{"default", "exact"} {
		shell(t, fmt.Sprintf("kubectl sluice keys reset %s %s -n shop --key %d", policy, limit, other))
	}
	for _, l := range askFor(t, other, &pods[0], "balance").Limits {
		if l.Used != 0 {
			t.Errorf("after a reset, the customer has used %d", l.Used)
		}
	}
	expect(t, "Wrote", "sluice backup "+filepath.Join(t.TempDir(), "usage.backup"))
}

type balances struct{ Limits []struct{ Used int } }

const parallelCalls = 8

var customerClient = http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: parallelCalls}}

func askFor(t *testing.T, customer int, pod *corev1.Pod, call string) balances {
	t.Helper()
	answer, err := callFor(t.Context(), customer, pod, call)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// callFor repeats a call for a customer until it gets 200.
func callFor(ctx context.Context, customer int, pod *corev1.Pod, call string) (answer balances, err error) {
	url := fmt.Sprintf("http://%s/v1/%s/customers", net.JoinHostPort(pod.Status.PodIP, "8080"), call)
	body := fmt.Sprintf(`{"headers": {"customer": "%d"}, "cost": %d}`, customer, customerCost)
	err = await(ctx, url, func() error {
		resp, err := customerClient.Post(url, "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("customer %d gets %s", customer, resp.Status)
		}
		return json.NewDecoder(resp.Body).Decode(&answer)
	})
	return answer, err
}
