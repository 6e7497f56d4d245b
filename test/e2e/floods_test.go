package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/sluice-dev/sluice/internal/testkit/load"
)

var floodScale = flag.Int("flood-scale", 10, "size of the floods of another team; 1 was enough to break a pool without budgets and room")

// floods are what the namespace "other" does to a pool with default sizes.
var floods = []struct {
	name string
	run  func(*testing.T, *cluster)
}{
	{"large expressions", largeExpressions},
	{"many slots", manySlots},
	{"many clients", manyClients},
	{"expensive calls", expensiveCalls},
}

// otherPolicy returns a policy of the namespace "other" with some limits. Limit returns their fields, apart from the name.
func otherPolicy(name string, limits int, limit func(i int) string) string {
	var all []string
	for i := range limits {
		all = append(all, fmt.Sprintf("{name: l%d, %s}", i, limit(i)))
	}
	return "{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: " + name + ", namespace: other}, spec: {limits: [" + strings.Join(all, ", ") + "]}}\n---\n"
}

// applyOther applies policies of the namespace "other", and waits until the last one is accepted or rejected.
func (c *cluster) applyOther(t *testing.T, last, policies string) (accepted bool) {
	t.Helper()
	c.apply(t, policies)
	expect(t, "Accepted", "get rlp "+last+" -n other -o jsonpath={.status.conditions[*].type}")
	out := shell(t, "kubectl get rlp "+last+` -n other -o jsonpath='{.status.conditions[?(@.type=="Accepted")].status}: {.status.conditions[?(@.type=="Accepted")].message}'`)
	accepted = strings.HasPrefix(out, "True")
	if accepted {
		shell(t, "kubectl wait --for=condition=Ready rlp/"+last+" -n other --timeout=90s")
	}
	return accepted
}

func largeExpressions(t *testing.T, c *cluster) {
	policy := func(name string, conditions int) string {
		return otherPolicy(name, 64, func(i int) string {
			var when []string
			for j := range conditions {
				when = append(when, fmt.Sprintf(`"request.path.matches(r'^/%s/%d/%d/[\\pL\\pN]{1,64}$')"`, name, i, j))
			}
			return "rate: {requests: 1000, per: 1s}, when: [" + strings.Join(when, ", ") + "]"
		})
	}
	var all strings.Builder
	for i := range *floodScale {
		for j := range 6 {
			all.WriteString(policy(fmt.Sprint("small-", i, "-", j), 1))
		}
		all.WriteString(policy(fmt.Sprint("large-", i), 16))
	}
	if c.applyOther(t, fmt.Sprint("large-", *floodScale-1), all.String()) {
		t.Error("a policy that needs 2 GB is accepted")
	}
}

func manySlots(t *testing.T, c *cluster) {
	c.applyOther(t, "jobs", otherPolicy("jobs", 16, func(int) string { return `key: ["request.headers['k']"], inFlight: {requests: 20, timeout: 24h}` }))
	url := c.mustServiceURL(t) + "/v1/reserve/other.jobs"
	repeat(t, 21_470**floodScale, func(i int) bool {
		code, _ := post(t.Context(), url, fmt.Sprintf(`{"headers": {"k": "%d"}, "timeout": "24h"}`, i))
		return code == http.StatusOK
	})
	expect(t, "true", "get rlp jobs -n other -o jsonpath={.status.limits[*].full}")
}

func manyClients(t *testing.T, c *cluster) {
	const perCall = 50
	c.applyOther(t, "once", otherPolicy("once", 1, func(int) string {
		return `key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 1, per: Month}, sharing: Exact`
	}))
	repeat(t, 500_000**floodScale/perCall, func(i int) bool {
		call := &rlsv3.RateLimitRequest{Domain: "other.once"}
		for j := range perCall {
			call.Descriptors = append(call.Descriptors, load.Call("", fmt.Sprint(i, "-", j)).Descriptors...)
		}
		admitted, err := load.Ask(t.Context(), c.ready.pick(rand.New(rand.NewPCG(uint64(i), 1)), 0, 0), call, new(rlsv3.RateLimitResponse))
		return admitted && err == nil
	})
	if *floodScale > 3 { // three enforcers have room for 1.5 million records with their backups
		expect(t, "limit l0 is full", "get rlp once -n other -o jsonpath={.status.conditions[*].message}")
	}
}

func expensiveCalls(t *testing.T, c *cluster) {
	const nested = `"request.path.split('').all(a, request.path.split('').all(b, a + b != 'limit %d of %d'))"`
	for _, size := range [][2]int{{64, 16}, {1, 16}, {1, 8}, {1, 4}} { // up to the first policy that is accepted
		name := fmt.Sprint("heavy-", size[0], "-", size[1])
		if !c.applyOther(t, name, otherPolicy(name, size[0], func(i int) string {
			var when []string
			for j := range size[1] {
				when = append(when, fmt.Sprintf(nested, j, i))
			}
			return "rate: {requests: 1000, per: 1s}, when: [" + strings.Join(when, ", ") + "]"
		})) {
			continue
		}
		url := c.mustServiceURL(t) + "/v1/check/other." + name
		body := `{"path": "/` + strings.Repeat("x", 200) + `"}`
		tick := time.NewTicker(time.Second / time.Duration(3**floodScale))
		defer tick.Stop()
		repeat(t, 20*3**floodScale, func(int) bool {
			<-tick.C
			code, _ := post(t.Context(), url, body)
			return code == http.StatusOK
		})
		return
	}
	t.Error("no policy with an expensive condition is accepted")
}

// repeat makes some calls, a few at a time, and logs how many were admitted.
func repeat(t *testing.T, calls int, call func(i int) (admitted bool)) {
	var next, admitted atomic.Int64
	var callers sync.WaitGroup
	began := time.Now()
	for range 4 {
		callers.Go(func() {
			for i := int(next.Add(1)); i <= calls && t.Context().Err() == nil; i = int(next.Add(1)) {
				if call(i) {
					admitted.Add(1)
				}
				if i%(calls/5) == 0 {
					t.Logf("%d of %d calls after %.0f s, %d admitted", i, calls, time.Since(began).Seconds(), admitted.Load())
				}
			}
		})
	}
	callers.Wait()
}

// poster keeps a connection for each caller of repeat.
var poster = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}, Timeout: 5 * time.Second}

// post sends JSON, and returns the status code and the body. The code is 0 if the call fails.
func post(ctx context.Context, url, body string, headers ...string) (code int, answer string) {
	return send(ctx, http.MethodPost, url, body, headers...)
}
