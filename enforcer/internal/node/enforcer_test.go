package node_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// running is an enforcer in a test, with methods that call its ports.
//
// Most tests run inside enforcertest.InMemory. The others cover real sockets and the watching of files. They are
// parallel where they can be, because an enforcer takes a second to stop.
type running struct {
	*enforcertest.Enforcer
	enforcer.Addresses
	t testing.TB
}

// maxKeys keeps the tables of an enforcer small, unless a test sets Options.MaxKeys.
const maxKeys = 1000

func newRunning(t testing.TB, e *enforcertest.Enforcer) *running {
	return &running{Enforcer: e, Addresses: e.Addresses(), t: t}
}

// launch runs an enforcer, and does not wait until it is ready.
func launch(t testing.TB, o enforcer.Options) *running {
	t.Helper()
	o.MaxKeys = cmp.Or(o.MaxKeys, maxKeys)
	return newRunning(t, enforcertest.Launch(t, o))
}

// start runs an enforcer, and waits until it is ready.
func start(t testing.TB, o enforcer.Options) *running {
	t.Helper()
	r := launch(t, o)
	r.AwaitReady()
	return r
}

// startPool runs a pool of enforcers, and waits until all are ready.
func startPool(t testing.TB, size int, o enforcer.Options) (pool []*running) {
	t.Helper()
	o.MaxKeys = cmp.Or(o.MaxKeys, maxKeys)
	for _, e := range enforcertest.StartPool(t, size, o) {
		pool = append(pool, newRunning(t, e))
	}
	return pool
}

// get calls the admin port, and decodes the JSON answer into out unless out is nil.
func (r *running) get(path string, out any) error {
	resp, err := http.Get("http://" + r.Admin + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	case out == nil:
		return nil
	}
	return json.Unmarshal(body, out)
}

// check sends a request of a client over HTTP. It returns the status code and the remaining
// tokens.
func (r *running) check(domain, client string, cost int) (code int, remaining int64) {
	r.t.Helper()
	body := fmt.Sprintf(`{"headers":{"x-api-key":%q},"cost":%d}`, client, cost)
	resp, err := http.Post("http://"+r.HTTP+"/v1/check/"+domain, "application/json", strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer := struct{ Remaining int64 }{-1}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, answer.Remaining
}

// sees waits until an enforcer reports the wanted number of remaining tokens for a
// client.
func (r *running) sees(domain, client string, want int64) {
	r.t.Helper()
	enforcertest.Soon(r.t, fmt.Sprintf("%s to have %d left", client, want), func() error {
		if _, got := r.check(domain, client, 0); got != want {
			return fmt.Errorf("it has %d", got)
		}
		return nil
	})
}

// perHour returns a policy that grants each client a number of requests per hour. It refills
// practically nothing during a test.
func perHour(requests int) string {
	return fmt.Sprintf(`apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: per-client, key: ["request.headers['x-api-key']"], rate: {requests: %d, per: 1h}}
  - {name: per-tenant, key: ["descriptor['tenant']"], rate: {requests: 2, per: 1h}}
`, requests)
}

func writePolicy(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+"~", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+"~", path); err != nil {
		t.Fatal(err)
	}
}

func TestAPoolAdmitsAsManyAsOneLimiter(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(5))
		pool := startPool(t, 3, enforcer.Options{Policies: path})

		for range 5 {
			if code, _ := pool[0].check("web", "alice", 1); code != http.StatusOK {
				t.Fatalf("within the limit: %d", code)
			}
		}
		for i, e := range pool {
			e.sees("web", "alice", 0)
			if code, _ := e.check("web", "alice", 1); code != http.StatusTooManyRequests {
				t.Errorf("enforcer %d answers %d to a client that used its quota at enforcer 0", i, code)
			}
			if code, _ := e.check("web", "bob", 1); code != http.StatusOK {
				t.Errorf("enforcer %d answers %d to a client that used nothing", i, code)
			}
			if code, _ := e.check("elsewhere", "alice", 1); code != http.StatusOK {
				t.Errorf("enforcer %d answers %d in a domain without limits", i, code)
			}
		}

		// An enforcer that starts later gets the counts of the others before it is ready.
		state := report.State{}
		if err := pool[1].get("/v1/state", &state); err != nil {
			t.Fatal(err)
		}
		pool[2].Stop()
		again := start(t, enforcer.Options{Policies: path, Node: "node-2", Peers: pool[0].Gossip + "," + pool[1].Gossip, GossipListen: pool[2].Gossip})
		if code, remaining := again.check("web", "alice", 0); remaining != 0 {
			t.Errorf("the restarted enforcer answers %d, with %d remaining; want 0", code, remaining)
		}
		if len(state.Peers) != 2 || !state.Ready || state.Node != "node-1" || state.Document == nil {
			t.Errorf("state %+v", state)
		}
	})
}

// A busy machine can split a pool for a moment, so this test only waits for the counts to arrive.
func TestAPoolSharesCountsOverRealSockets(t *testing.T) {
	t.Parallel()
	pool := startPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, perHour(5))})
	wait.Until(t, "alice to use up her quota", func() bool {
		_, left := pool[0].check("web", "alice", 1)
		return left == 0
	})
	for _, e := range pool {
		wait.Until(t, "a denial at "+e.Options.Node, func() bool {
			if _, left := e.check("web", "alice", 0); left > 0 {
				pool[0].check("web", "alice", 1) // a split may have kept some tokens from enforcer 0
				return false
			}
			code, _ := e.check("web", "alice", 1)
			return code == http.StatusTooManyRequests
		})
		wait.For(t, "/readyz", func() error { return e.get("/readyz", nil) })
	}
}

func TestChangedFilesTakeEffect(t *testing.T) {
	t.Parallel()
	path := enforcertest.PolicyFile(t, perHour(5))
	e := start(t, enforcer.Options{Policies: path, Node: "n"})
	e.check("web", "alice", 2)
	e.sees("web", "alice", 3)
	refused := func() string {
		state := report.State{}
		if err := e.get("/v1/state", &state); err != nil {
			t.Fatal(err)
		}
		return state.Refused
	}

	writePolicy(t, path, strings.Replace(perHour(50), "request.headers", "request.hedaers", 1))
	enforcertest.Soon(t, "the error in the state", func() error {
		if why := refused(); !strings.Contains(why, "undeclared reference to 'request.hedaers'") {
			return fmt.Errorf("refused is %q", why)
		}
		return nil
	})
	e.sees("web", "alice", 3)

	// A counter keeps its used tokens when its rate changes.
	writePolicy(t, path, perHour(10))
	enforcertest.Soon(t, "the new rate", func() error {
		if _, remaining := e.check("web", "bob", 0); remaining != 10 || refused() != "" {
			return fmt.Errorf("%d remain; refused is %q", remaining, refused())
		}
		return nil
	})
	if code, remaining := e.check("web", "alice", 0); remaining >= 10 {
		t.Errorf("alice has %d left (%d), as if she had used nothing", remaining, code)
	}
}

func TestEnvoyIsAnswered(t *testing.T) {
	t.Parallel()
	path := enforcertest.PolicyFile(t, perHour(5))
	e := start(t, enforcer.Options{Policies: path, Node: "n"})
	conn := e.connect()
	health := healthv1.NewHealthClient(conn)
	client := rlsv3.NewRateLimitServiceClient(conn)
	enforcertest.Soon(t, "the health status SERVING", func() error {
		h, err := health.Check(t.Context(), &healthv1.HealthCheckRequest{})
		if err == nil && h.GetStatus() != healthv1.HealthCheckResponse_SERVING {
			err = errors.New(h.GetStatus().String())
		}
		return err
	})
	call := &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("acme")}
	for i, want := range []rlsv3.RateLimitResponse_Code{rlsv3.RateLimitResponse_OK, rlsv3.RateLimitResponse_OK, rlsv3.RateLimitResponse_OVER_LIMIT} {
		answer, err := client.ShouldRateLimit(t.Context(), call)
		if err != nil || answer.GetOverallCode() != want {
			t.Fatalf("call %d: %v, %v; want %v", i, answer, err, want)
		}
	}

	resp, err := http.Get("http://" + e.Admin + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`sluice_limit_tokens_total{limit="per-tenant",namespace="shop",outcome="admitted",policy="web"} 2`,
		`sluice_limit_tokens_total{limit="per-tenant",namespace="shop",outcome="limited",policy="web"} 1`,
		`sluice_request_duration_seconds_count{frontend="rls",outcome="denied"} 1`,
		`sluice_keys 1`,
		"go_goroutines", "process_cpu_seconds_total",
	} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics have no %s", want)
		}
	}
}

func TestErrorsNameTheWrongOptions(t *testing.T) {
	good := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, good, perHour(5))
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = busy.Close() }()
	for name, tc := range map[string]struct {
		options enforcer.Options
		want    []string
	}{
		"nothing at all": {enforcer.Options{}, []string{"--policies PATH for files, or --pool-namespace NAMESPACE for Kubernetes"}},
		"both modes":     {enforcer.Options{Policies: good, PoolNamespace: "n"}, []string{"--policies and --pool-namespace exclude each other"}},
		"options of the other mode": {
			enforcer.Options{Policies: good, Journal: "j", Kubeconfig: "k", PoolName: "p", Peers: "kubernetes", Protection: "Open"},
			[]string{"--journal needs --pool-namespace", "--kubeconfig has no effect", "--pool-name needs", "--peers kubernetes needs --pool-namespace"},
		},
		"invalid addresses": {
			enforcer.Options{Policies: good, HTTPListen: "8080", GossipListen: "here"},
			[]string{`--http-listen "8080": write host:port`, `--gossip-listen "here"`},
		},
		"a Service without a name": {enforcer.Options{PoolNamespace: "n", Peers: "kubernetes:"}, []string{"write the name of a Service after the colon"}},
		"invalid peers":            {enforcer.Options{Policies: good, Peers: "a,b"}, []string{"--peers: "}},
		"a long name":              {enforcer.Options{Policies: good, Node: strings.Repeat("x", 254)}, []string{"--node-name has 254 characters: use at most 253"}},
		"a certificate without its key": {
			enforcer.Options{Policies: good, TLSCertFile: "c"}, []string{"--tls-cert-file and --tls-private-key-file belong together: set both, or neither"},
		},
		"client certificates without TLS": {
			enforcer.Options{Policies: good, TLSClientCAFiles: []string{"a"}}, []string{"--tls-client-ca-file and --tls-permissive need --tls-cert-file"},
		},
		"an invalid certificate": {
			enforcer.Options{Policies: good, TLSCertFile: good, TLSPrivateKeyFile: good},
			[]string{"--tls-cert-file " + good + " and --tls-private-key-file " + good + ": ", "name a certificate in PEM"},
		},
		"an unknown protection":         {enforcer.Options{Policies: good, Protection: "strict"}, []string{`--protection "strict": write Open, Baseline or Restricted`}},
		"Restricted without identities": {enforcer.Options{Policies: good, Protection: "Restricted"}, []string{"cannot identify any caller", "--tls-client-ca-file", "--kubeconfig"}},
		"a restricted drop-in": {
			enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: good}, Protection: "Restricted", Callers: []string{"certificate:edge=*"}},
			[]string{"--protection Restricted needs RateLimitPolicies", "--callers needs RateLimitPolicies"},
		},
		"an invalid caller":           {enforcer.Options{Policies: good, Callers: []string{"shop/web=shop"}}, []string{`--callers "shop/web=shop": write serviceaccount:`}},
		"callers of an open enforcer": {enforcer.Options{Policies: good, Protection: "Open", Callers: []string{"certificate:edge=*"}}, []string{"--callers has no effect"}},
		"callers without authorities": {enforcer.Options{Policies: good, Protection: "Baseline", Callers: []string{"certificate:edge=*"}}, []string{"needs --tls-client-ca-file"}},
		"callers without a cluster":   {enforcer.Options{Policies: good, Protection: "Baseline", Callers: []string{"serviceaccount:edge/envoy=*"}}, []string{"add --kubeconfig"}},
		"too few keys":                {enforcer.Options{Policies: good, MaxKeys: 1}, []string{"--max-keys 1: write a number from "}},
		"no kubeconfig outside of a pod": {
			enforcer.Options{PoolNamespace: "n"}, []string{"not in a pod", "--kubeconfig FILE"},
		},
		"no such file":      {enforcer.Options{Policies: "nowhere.yaml"}, []string{"--policies nowhere.yaml", "no such file"}},
		"an address in use": {enforcer.Options{Policies: good, HTTPListen: "127.0.0.1:0", RLSListen: busy.Addr().String()}, []string{"--rls-listen " + busy.Addr().String()}},
	} {
		t.Run(name, func(t *testing.T) {
			e, err := enforcer.New(t.Context(), tc.options)
			if err == nil {
				_ = e.Close()
				t.Fatal("no error")
			}
			for _, want := range tc.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error %v, want %q in it", err, want)
				}
			}
		})
	}
}
