package node_test

import (
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/process/network"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// connect connects to the gRPC port.
func (r *running) connect() *grpc.ClientConn {
	r.t.Helper()
	return r.connectWith(grpc.WithTransportCredentials(insecure.NewCredentials()))
}

func (r *running) connectWith(options ...grpc.DialOption) *grpc.ClientConn {
	r.t.Helper()
	conn, err := grpc.NewClient(r.RLS, append([]grpc.DialOption{grpc.WithContextDialer(network.Dial)}, options...)...)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// answers makes one call over gRPC and one over HTTP. It returns their codes, and the header of
// the HTTP answer.
func (r *running) answers(conn *grpc.ClientConn) (codes.Code, int, http.Header) {
	r.t.Helper()
	_, err := rlsv3.NewRateLimitServiceClient(conn).ShouldRateLimit(r.t.Context(), &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("acme")})
	resp, httpErr := http.Get("http://" + r.HTTP + "/v1/auth/web")
	if httpErr != nil {
		r.t.Fatal(httpErr)
	}
	defer resp.Body.Close()
	return status.Code(err), resp.StatusCode, resp.Header
}

// errNotYet makes a wait try again.
var errNotYet = errors.New("not yet")

// hasMetric reports an error unless the metrics have a line.
func (r *running) hasMetric(line string) {
	r.t.Helper()
	if !strings.Contains(r.metrics(), "\n"+line+"\n") {
		r.t.Errorf("the metrics have no %s", line)
	}
}

func (r *running) metrics() string {
	r.t.Helper()
	resp, err := http.Get("http://" + r.Admin + "/metrics")
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(metrics)
}

// An enforcer without policies would admit every request. So it refuses all calls while
// /readyz reports that it is not ready.
func TestWithoutPoliciesCallsAreRefused(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
		writePolicy(t, kubeconfig, `{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: "http://`+enforcertest.FreeAddress(t)+`"}}], users: [{name: u, user: {}}]}`)
		alone := enforcertest.FreeAddress(t)
		e := launch(t, enforcer.Options{PoolNamespace: "sluice-system", Kubeconfig: kubeconfig, Node: "n", GossipListen: alone, Peers: alone})
		conn := e.connect()
		code, httpCode, header := e.answers(conn)
		if code != codes.Unavailable || httpCode != http.StatusServiceUnavailable {
			t.Errorf("gRPC answers %v, HTTP %d; want Unavailable and 503", code, httpCode)
		}
		if got := header.Get("Content-Type"); got != "application/problem+json" || header.Get("Retry-After") != "1" {
			t.Errorf("Content-Type %q, Retry-After %q", got, header.Get("Retry-After"))
		}
		wait.Until(t, "/readyz names the reason", func() bool {
			err := e.get("/readyz", nil)
			return err != nil && strings.Contains(err.Error(), "no policy document")
		})
		if h, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil || h.GetStatus() != healthv1.HealthCheckResponse_NOT_SERVING {
			t.Errorf("health: %v, %v", h, err)
		}
		if err := process(t.Context(), conn, "web"); status.Code(err) != codes.Unavailable {
			t.Errorf("ext_proc answers %v, want Unavailable", err)
		}
		for _, frontend := range []string{"rls", "http", "extproc"} {
			e.hasMetric(`sluice_requests_refused_total{frontend="` + frontend + `",reason="starting"} 1`)
		}
	})
}

// While an enforcer waits for its peers' counts, the front ends and /readyz agree.
func TestCallsAreRefusedUntilPeersHaveAnswered(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(1000))
		e := launch(t, enforcer.Options{Node: "n", Policies: path, Peers: enforcertest.FreeAddress(t)}) // a peer that never starts
		conn := e.connect()
		for ready := false; !ready; {
			ready = e.get("/readyz", nil) == nil
			code, httpCode, _ := e.answers(conn)
			opened := e.get("/readyz", nil) == nil
			refused := code == codes.Unavailable && httpCode == http.StatusServiceUnavailable
			answered := code == codes.OK && httpCode == http.StatusOK
			if ready && !answered || !opened && !refused {
				t.Fatalf("gRPC answers %v, HTTP %d; ready %v before and %v afterwards", code, httpCode, ready, opened)
			}
			time.Sleep(5 * time.Millisecond) // virtual; saves thousands of calls
		}
		e.hasMetric("sluice_started_without_counts 1")
	})
}

// Two enforcers with one name do not count together. A metric that grows raises an alert.
func TestAMetricShowsTwoEnforcersWithOneName(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(1000))
		a, b := enforcertest.FreeAddress(t), enforcertest.FreeAddress(t)
		o := enforcer.Options{Node: "n", Policies: path, Peers: a + "," + b}
		o.GossipListen = a
		e := launch(t, o)
		o.GossipListen = b
		launch(t, o)
		enforcertest.Soon(t, "sluice_gossip_frames_dropped_total to grow", func() error {
			if strings.Contains(e.metrics(), `sluice_gossip_frames_dropped_total{reason="name_taken"} 0`) {
				return errNotYet
			}
			return nil
		})
	})
}

// A stopping enforcer first reports that it is not ready. It still answers calls, so that
// callers have time to choose another enforcer.
func TestAStoppingEnforcerStillAnswers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(1000))
		e := start(t, enforcer.Options{Node: "n", Policies: path})
		conn := e.connect()
		e.BeginStop()
		enforcertest.Soon(t, "the report that it stops", func() error {
			if err := e.get("/readyz", nil); err == nil || !strings.Contains(err.Error(), "stopping") {
				return errNotYet
			}
			h, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{})
			if err == nil && h.GetStatus() != healthv1.HealthCheckResponse_NOT_SERVING {
				err = errNotYet
			}
			return err
		})
		if code, httpCode, _ := e.answers(conn); code != codes.OK || httpCode != http.StatusOK {
			t.Errorf("gRPC answers %v, HTTP %d; want OK and 200", code, httpCode)
		}
		e.Stop()
		if resp, err := http.Get("http://" + e.HTTP + "/v1/auth/web"); err == nil {
			_ = resp.Body.Close()
			t.Error("the port is still open")
		}
	})
}
