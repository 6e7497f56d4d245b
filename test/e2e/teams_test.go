package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// neighbour has the limits of the team that the floods must not harm.
const neighbour = `{apiVersion: v1, kind: Namespace, metadata: {name: other}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: paid, namespace: shop}, spec: {limits: [
  {name: month, key: ["request.headers['k']"], algorithm: FixedWindow, rate: {requests: 100, per: Month}, sharing: Exact, onUnreachable: Deny}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: free, namespace: shop}, spec: {limits: [
  {name: month, key: ["request.headers['k']"], algorithm: FixedWindow, rate: {requests: 100, per: Month}}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: parallel, namespace: shop}, spec: {limits: [
  {name: slots, key: ["request.headers['k']"], inFlight: {requests: 1, timeout: 1h}}]}}
`

// neighbourCalls are the paths of its limits. A client's first call is admitted, and its second one denied.
var neighbourCalls = []string{"/v1/check/shop.paid", "/v1/check/shop.free", "/v1/reserve/shop.parallel"}

// shareThePool lets another team flood the pool in each way, while a neighbour gets new clients. The floods add up. Then that
// team deletes its policies.
func (c *cluster) shareThePool(t *testing.T, r *results) {
	c.apply(t, neighbour)
	defer c.remove(t, "rlp/paid", "rlp/free", "rlp/parallel", "-n", "shop")
	shell(t, "kubectl wait --for=condition=Ready rlp/paid rlp/free rlp/parallel -n shop --timeout=90s")
	before := c.restarts(t)
	n := &neighbourClients{url: c.mustServiceURL(t), excused: &r.excused}
	for _, flood := range floods {
		t.Run(flood.name, func(t *testing.T) { n.during(t, c, func() { flood.run(t, c) }) })
	}
	t.Run("deleted", func(t *testing.T) {
		n.during(t, c, func() {
			shell(t, "kubectl delete rlp --all -n other")
			shell(t, "kubectl wait --for=condition=Ready epool/default -n sluice-system --timeout=90s")
		})
	})
	if after := c.restarts(t); !maps.Equal(before, after) {
		t.Errorf("the pods and their restarts were %v, and are %v", before, after)
	}
}

// neighbourClients are the clients of the neighbour.
type neighbourClients struct {
	url      string
	excused  *stall.Excused
	started  int
	admitted [][2]string // the path and the body of their first calls
}

// during adds clients while a flood runs, and at least 60. Then it checks that all clients so far have kept their usage.
func (n *neighbourClients) during(t *testing.T, c *cluster, flood func()) {
	ctx, stop := context.WithCancel(t.Context())
	meter := stall.Start()
	began := time.Now()
	answers := map[int]int{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; (i < 60 || ctx.Err() == nil) && sleep(t.Context(), 100*time.Millisecond) == nil; i++ {
			n.add(t.Context(), answers)
		}
	}()
	func() {
		defer func() { stop(); <-done }()
		flood()
	}()
	stalls := meter.Stalls()
	t.Logf("new clients by status: %v; %v; the enforcers use %.0f MB together", answers, stalls, c.metric(t, "process_resident_memory_bytes", "")/1e6)
	n.checkAnswers(t, answers, stalls, time.Since(began))
	if err := sleep(t.Context(), time.Second); err != nil { // Gossip shares a change within 250 ms
		t.Fatal(err)
	}
	n.checkUsage(t)
}

// checkAnswers checks that new clients were admitted. A call waits 50 ms for the owner, so stalls excuse a share of 503s
// that is as large as their share of the time.
func (n *neighbourClients) checkAnswers(t *testing.T, answers map[int]int, stalls stall.Stalls, took time.Duration) {
	late := answers[http.StatusServiceUnavailable]
	calls := answers[http.StatusOK] + late
	n.excused.Of += calls
	if float64(late) <= float64(calls)*min(stalls.Total().Seconds()/took.Seconds(), stall.MaxExcused) {
		n.excused.Calls += late
	} else {
		stalls.Missed(t, "%d of %d calls of new clients get 503", late, calls)
	}
	delete(answers, http.StatusOK)
	delete(answers, http.StatusServiceUnavailable)
	if len(answers) > 0 {
		t.Errorf("new clients are denied, by status: %v", answers)
	}
}

// add makes the first calls of a new client, and counts their status codes.
func (n *neighbourClients) add(ctx context.Context, answers map[int]int) {
	n.started++
	for _, path := range neighbourCalls {
		body := fmt.Sprintf(`{"headers": {"k": "client %d"}, "cost": 60}`, n.started)
		if strings.HasPrefix(path, "/v1/reserve") {
			body = `{"timeout": "1h", ` + body[1:]
		}
		code, _ := post(ctx, n.url+path, body)
		answers[code]++
		if code == http.StatusOK {
			n.admitted = append(n.admitted, [2]string{path, body})
		}
	}
}

func (n *neighbourClients) checkUsage(t *testing.T) {
	lost := map[string]int{}
	for _, call := range n.admitted {
		if code, _ := post(t.Context(), n.url+call[0], call[1]); code == http.StatusOK {
			lost[call[0]]++
		}
	}
	if len(lost) > 0 {
		t.Errorf("of %d counts and slots, these are lost: %v", len(n.admitted), lost)
	}
}

// restarts returns how often the container of each pod of Sluice has restarted.
func (c *cluster) restarts(t *testing.T) map[string]int32 {
	t.Helper()
	pods, err := c.pods(t.Context(), "app.kubernetes.io/component")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]int32{}
	for i := range pods {
		for _, s := range pods[i].Status.ContainerStatuses {
			all[pods[i].Name] += s.RestartCount
		}
	}
	return all
}

func (c *cluster) mustServiceURL(t *testing.T) string {
	t.Helper()
	url, err := c.serviceURL(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return url
}

// send is post for any method. Headers has names and values in turn.
func send(ctx context.Context, method, url, body string, headers ...string) (code int, answer string) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := poster.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(text)
}
