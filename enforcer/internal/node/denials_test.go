package node_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/metadata"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const (
	traceID     = "0af7651916cd43dd8448eb211c80319c"
	traceParent = "00-" + traceID + "-b7ad6b7169203331-01"
)

// withLog returns options for the policy perHour(2), and their log.
func withLog(t testing.TB, o enforcer.Options) (enforcer.Options, *buffer) {
	log := &buffer{}
	o.Log = slog.New(slog.NewJSONHandler(log, nil))
	o.Policies = filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, o.Policies, perHour(2))
	return o, log
}

// send makes a call to the HTTP port, with pairs of headers.
func (r *running) send(method, path, body string, headers ...string) {
	r.t.Helper()
	req, _ := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.HTTP+path, strings.NewReader(body))
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	_ = resp.Body.Close()
}

func (r *running) rateLimitClient() rlsv3.RateLimitServiceClient {
	return rlsv3.NewRateLimitServiceClient(r.connect())
}

func entriesOf(t testing.TB, log *buffer) (all []denial.Entry) {
	s := denial.Scanner{
		Found:   func(e denial.Entry) { all = append(all, e) },
		Damaged: func(line int, reason error) { t.Errorf("line %d: %v", line, reason) },
	}
	for line := range strings.Lines(log.String()) {
		s.Line(line)
	}
	return all
}

func TestTheLogShowsWhatASearchMayMiss(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		from := time.Now().Add(-time.Hour)
		o, log := withLog(t, enforcer.Options{DenialLog: 1})
		o.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelError}))
		writePolicy(t, o.Policies, strings.ReplaceAll(perHour(2), "['x-api-key']", "['x-api-key'] + '!'"))
		e := start(t, o)
		e.check("web", "alice", 3)
		e.Stop()
		coverage := denial.NewCoverage()
		computed := false
		for _, entry := range entriesOf(t, log) {
			coverage.Add(denial.Source{}, entry)
			computed = computed || entry.Sum != nil && entry.Sum.Computed
		}
		gaps := fmt.Sprint(coverage.Gaps(from, time.Now().Add(time.Hour), time.Time.String))
		if !computed || !strings.Contains(gaps, "started only at") || !strings.Contains(gaps, "stopped at") {
			t.Errorf("want a computed key, a start and a stop; got the gaps %s in:\n%s", gaps, log)
		}
	})
}

// logged stops an enforcer, and compares what its log says about some clients: their limit, count and IDs.
func (r *running) logged(log *buffer, want map[string]string) {
	r.t.Helper()
	r.Stop()
	for key, want := range want {
		search := denial.NewSearch(denial.Question{Key: []string{key}})
		for _, e := range entriesOf(r.t, log) {
			if e.Sum != nil {
				search.Add(e.Sum)
			}
		}
		got := ""
		for _, s := range search.Answer().Denials {
			got += strings.Join(strings.Fields(fmt.Sprintln(s.Name, s.Count, s.RequestID, s.TraceID)), " ")
		}
		if got != want || strings.Contains(log.String(), key) {
			r.t.Errorf("%s: %q, want %q in:\n%s", key, got, want, log)
		}
	}
}

func TestAllFrontEndsLogTheirDenials(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, log := withLog(t, enforcer.Options{DenialLog: 100})
		e := start(t, o)
		envoy := e.rateLimitClient()
		proxy := e.Inline()
		c, err := client.New(client.Options{Target: e.RLS, Timeout: wait.Patience})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		for i := range 3 {
			e.send(http.MethodPost, "/v1/check/web", `{"headers":{"x-api-key":"key-check"}}`, "Traceparent", traceParent, "X-Request-Id", fmt.Sprint("r", i))
			e.send(http.MethodPost, "/v1/reserve/web", `{"headers":{"x-api-key":"key-reserve","x-request-id":"described"}}`)
			e.send(http.MethodGet, "/v1/auth/web", "", "X-Api-Key", "key-auth", "X-Request-Id", strings.Repeat("r", 1000))
			_, _ = c.Allow(t.Context(), client.Request{Domain: "web", Descriptor: client.Descriptor{"tenant": "key-go"}})

			answer, err := envoy.ShouldRateLimit(metadata.AppendToOutgoingContext(t.Context(), "traceparent", traceParent), &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("key-rls")})
			if got, want := answer.GetDynamicMetadata().GetFields()["limit"].GetStringValue(), []string{"", "", "shop/web/per-tenant"}[i]; err != nil || got != want {
				t.Errorf("call %d names the limit %q, want %q; error %v", i, got, want, err)
			}
			inline := &node.InlineCall{Request: request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Headers: request.Values{"x-api-key": "key-inline"}}}}
			if _, err := proxy.Decide(inline, nil); err != nil || proxy.DeniedBy(inline) != []string{"", "", "shop/web/per-client"}[i] {
				t.Errorf("request %d names the limit %q; error %v", i, proxy.DeniedBy(inline), err)
			}
		}
		e.logged(log, map[string]string{
			"key-check": "shop/web/per-client 1 r2 " + traceID, "key-reserve": "shop/web/per-client 1 described", "key-auth": "shop/web/per-client 1 " + strings.Repeat("r", 64),
			"key-go": "shop/web/per-tenant 1", "key-rls": "shop/web/per-tenant 1 " + traceID, "key-inline": "shop/web/per-client 1",
		})
	})
}

func TestDenialsAreNotLoggedOrNamedByDefault(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, log := withLog(t, enforcer.Options{})
		e := start(t, o)
		answer, err := e.rateLimitClient().ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("key-rls"), HitsAddend: 3})
		if err != nil || answer.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT || answer.GetDynamicMetadata() != nil {
			t.Errorf("%v, %v", answer, err)
		}
		e.logged(log, map[string]string{"key-rls": ""})
	})
}

func TestTheLogOfAPoolHasTheDenialsOfItsGuests(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, log := withLog(t, enforcer.Options{Node: "host", DenialLog: 100, GossipListen: enforcertest.FreeAddress(t)})
		o.Peers = o.GossipListen
		host := start(t, o)
		guest := start(t, enforcer.Options{Node: "guest", PoliciesFromPeers: true, Peers: host.Gossip})
		for range 5 {
			guest.check("web", "key-guest", 1)
		}
		host.serves(host.Admin+"/metrics", "", http.StatusOK, `sluice_limit_tokens_total{limit="per-client",namespace="shop",outcome="limited",policy="web"} 3`)
		guest.Stop()
		host.logged(log, map[string]string{"key-guest": "shop/web/per-client 3"})
	})
}

// Once a limit has denied a request, an enforcer does not ask the owners of the other counters.
func TestALimitThatWasNotAskedHasNotDenied(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, log := withLog(t, enforcer.Options{DenialLog: 100})
		writePolicy(t, o.Policies, `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web, namespace: shop}, spec: {domain: web, limits: [
  {name: per-client, key: ["request.headers['x-api-key']"], sharing: Exact, rate: {requests: 100, per: 1h}},
  {name: all, sharing: Exact, rate: {requests: 1, per: 1h}}]}}`)
		pool := startPool(t, 2, o)
		e := pool[0]
		enforcertest.Soon(t, "the pool to admit a request", func() error {
			if code, _ := e.check("web", "first", 1); code != http.StatusOK {
				return fmt.Errorf("status %d", code)
			}
			return nil
		})
		innocent := map[string]string{}
		for i := range 40 { // so the owner of all gets clients that the other enforcer owns
			key := fmt.Sprintf("key-%02d", i)
			if code, _ := pool[i%2].check("web", key, 1); code == http.StatusTooManyRequests {
				innocent[key] = ""
			}
		}
		pool[1].Stop()
		e.logged(log, innocent)
		if len(innocent) == 0 || !strings.Contains(log.String(), `"limit":"all","reason":"used_up"`) {
			t.Errorf("%d clients were denied:\n%s", len(innocent), log)
		}
	})
}

func TestTheRulesOfRatelimitLogTheirDenials(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, log := withLog(t, enforcer.Options{DenialLog: 100, Ratelimit: enforcer.RatelimitOptions{Config: t.TempDir()}})
		o.Policies = ""
		writePolicy(t, filepath.Join(o.Ratelimit.Config, "web.yaml"), "domain: web\ndescriptors: [{key: tenant, rate_limit: {unit: year, requests_per_unit: 1}}]")
		e := start(t, o)
		ctx := metadata.AppendToOutgoingContext(t.Context(), "traceparent", traceParent)
		envoy := e.rateLimitClient()
		for _, call := range []struct{ first, limit string }{{"key-a", ""}, {"key-b", "default/web/tenant"}} {
			answer, err := envoy.ShouldRateLimit(ctx, &rlsv3.RateLimitRequest{Domain: "web", Descriptors: append(tenant(call.first), tenant("key-both")...)})
			if got := answer.GetDynamicMetadata().GetFields()["limit"].GetStringValue(); err != nil || got != call.limit {
				t.Errorf("the answer names the limit %q, want %q; error %v", got, call.limit, err)
			}
		}
		e.logged(log, map[string]string{"key-a": "", "key-b": "", "key-both": "default/web/tenant 1 " + traceID})
	})
}

func TestARuleForOneKeyKeepsThatKeySecret(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, log := withLog(t, enforcer.Options{DenialLog: 100, Ratelimit: enforcer.RatelimitOptions{Config: t.TempDir()}})
		o.Policies = ""
		writePolicy(t, filepath.Join(o.Ratelimit.Config, "web.yaml"), "domain: web\ndescriptors: [{key: tenant, value: key-a, rate_limit: {unit: year, requests_per_unit: 0}}]")
		e := start(t, o)
		want := "default/web/tenant_" + denial.Hash("key-a")
		answer, err := e.rateLimitClient().ShouldRateLimit(t.Context(), &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("key-a")})
		if got := answer.GetDynamicMetadata().GetFields()["limit"].GetStringValue(); err != nil || got != want {
			t.Errorf("the answer names the limit %q, want %q; error %v", got, want, err)
		}
		e.serves(e.Admin+"/metrics", "", http.StatusOK, `limit="tenant_key-a"`)
		e.logged(log, map[string]string{"key-a": want + " 1"})
	})
}
