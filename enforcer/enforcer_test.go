package enforcer_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/report"
	"github.com/sluice-dev/sluice/internal/testkit/loopback"
)

// patience is the longest wait for a result that normally takes milliseconds.
const patience = 20 * time.Second

// running is an enforcer in a test. It listens on loopback.
type running struct {
	t testing.TB
	enforcer.Addresses
	inline   func() *enforcer.Inline
	options  enforcer.Options // for a restart
	stopping func()           // asks it to stop; it answers calls until stop
	stop     func() error     // stops it and returns the result of Run
}

// start runs an enforcer until the test ends or stop is called, and waits until it is ready.
// Ports without an address in o get free ones.
func start(t testing.TB, o enforcer.Options) *running {
	t.Helper()
	r := launch(t, o)
	r.awaitReady()
	return r
}

func (r *running) awaitReady() {
	r.t.Helper()
	r.eventually("ready", func() error { return r.get("/readyz", nil) })
}

// launch is like start, but does not wait until the enforcer is ready.
func launch(t testing.TB, o enforcer.Options) *running {
	t.Helper()
	for _, address := range []*string{&o.HTTPListen, &o.RLSListen, &o.GossipListen, &o.AdminListen} {
		if *address == "" {
			*address = "127.0.0.1:0"
		}
	}
	o.MaxKeys = cmp.Or(o.MaxKeys, 1000)
	if o.Log == nil { // a failure then shows whether the pool fell apart
		o.Log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", o.Node)
	}
	e, err := enforcer.New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	noticed, notice := context.WithCancel(context.Background())
	e.AnswerUntil(noticed)
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	r := &running{t: t, options: o, Addresses: e.Addresses(), inline: e.Inline, stopping: cancel}
	r.stop = func() error {
		cancel()
		notice()
		err := <-done
		done <- err
		return err
	}
	t.Cleanup(func() {
		if err := r.stop(); err != nil {
			t.Errorf("%s: %v", o.Node, err)
		}
	})
	return r
}

// startPool runs a pool of enforcers, and waits until all are ready. Each stores its counts in its own part of
// o.Storage, if that is set.
func startPool(t testing.TB, size int, o enforcer.Options) []*running {
	t.Helper()
	var gossip []string
	for range size {
		gossip = append(gossip, freeAddress(t))
	}
	o.Peers = strings.Join(gossip, ",")
	var pool []*running
	storage := o.Storage
	for i := range size {
		o.Node, o.GossipListen = fmt.Sprintf("node-%d", i), gossip[i]
		if storage != "" {
			o.Storage = filepath.Join(storage, o.Node)
		}
		pool = append(pool, launch(t, o))
	}
	for _, e := range pool {
		e.awaitReady()
	}
	return pool
}

// ports finds free ports for the pools of these tests.
var ports = loopback.OfProcess()

func freeAddress(t testing.TB) string {
	t.Helper()
	address, err := ports.Free(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func (r *running) eventually(what string, check func() error) {
	r.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			r.t.Fatalf("%s: not within %v: %v", what, patience, err)
		}
	}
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
	r.eventually(fmt.Sprintf("%s has %d left", client, want), func() error {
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
	path := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, path, perHour(5))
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
	if err := pool[2].stop(); err != nil {
		t.Fatal(err)
	}
	again := start(t, enforcer.Options{Policies: path, Node: "node-2", Peers: pool[0].Gossip + "," + pool[1].Gossip, GossipListen: pool[2].Gossip})
	if code, remaining := again.check("web", "alice", 0); remaining != 0 {
		t.Errorf("the restarted enforcer answers %d, with %d remaining; want 0", code, remaining)
	}
	if len(state.Peers) != 2 || !state.Ready || state.Node != "node-1" || state.Document == nil {
		t.Errorf("state %+v", state)
	}
}

func TestChangedFilesTakeEffect(t *testing.T) {
	path := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, path, perHour(5))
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
	e.eventually("the state has the error", func() error {
		if why := refused(); !strings.Contains(why, "undeclared reference to 'request.hedaers'") {
			return fmt.Errorf("refused is %q", why)
		}
		return nil
	})
	e.sees("web", "alice", 3)

	// A counter keeps its used tokens when its rate changes.
	writePolicy(t, path, perHour(10))
	e.eventually("the new rate is in force", func() error {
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
	path := filepath.Join(t.TempDir(), "web.yaml")
	writePolicy(t, path, perHour(5))
	e := start(t, enforcer.Options{Policies: path, Node: "n"})
	conn, err := grpc.NewClient(e.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	health, client := healthv1.NewHealthClient(conn), rlsv3.NewRateLimitServiceClient(conn)
	e.eventually("serving", func() error {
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
			enforcer.Options{Policies: good, Journal: "j", Kubeconfig: "k", PoolName: "p", Peers: "kubernetes"},
			[]string{"--journal needs --pool-namespace", "--kubeconfig needs", "--pool-name needs", "--peers kubernetes needs --pool-namespace"},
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
		"a protected drop-in": {
			enforcer.Options{Ratelimit: enforcer.RatelimitOptions{Config: good}, Protection: "Baseline"}, []string{"--protection Baseline needs RateLimitPolicies"},
		},
		"an invalid caller":           {enforcer.Options{Policies: good, Callers: []string{"shop/web=shop"}}, []string{`--callers "shop/web=shop": write serviceaccount:`}},
		"callers of an open enforcer": {enforcer.Options{Policies: good, Callers: []string{"certificate:edge=*"}}, []string{"--callers needs --protection"}},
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
