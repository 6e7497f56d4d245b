package node_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

const publicAddress, podVariable = "203.0.113.9", "KUBERNETES_SERVICE_HOST"

// outsideKubernetes returns the options of an enforcer with the default protection, even if the test runs in a pod.
func outsideKubernetes(t *testing.T) enforcer.Options {
	t.Helper()
	t.Setenv(podVariable, "")
	o := enforcer.Options{Node: "n", Policies: filepath.Join(t.TempDir(), "teams.yaml")}
	writePolicy(t, o.Policies, twoTeams)
	return o
}

// from returns a sender with an address of the network in memory. It uses TLS, unless config is nil.
func (r *running) from(address string, config *tls.Config) *sender {
	r.t.Helper()
	s := r.as("", config)
	dial := func(_ context.Context, to string) (net.Conn, error) {
		return enforcertest.Network().Dial(net.JoinHostPort(address, "1"), to)
	}
	s.http.Transport.(*http.Transport).DialContext = func(ctx context.Context, _, to string) (net.Conn, error) { return dial(ctx, to) }
	security := insecure.NewCredentials()
	if config != nil {
		security = credentials.NewTLS(config)
	}
	s.conn = r.connectWith(grpc.WithTransportCredentials(security), grpc.WithContextDialer(dial))
	return s
}

func TestAPublicAddressNeitherChargesNorReads(t *testing.T) {
	o := outsideKubernetes(t)
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t, o)
		own := e.from("10.0.0.1", nil)
		hold := own.reserve()
		before := domainRoutes["balance"](own, "web")
		withErrors := maps.Clone(domainRoutes)
		delete(withErrors, "ext_proc")
		delete(withErrors, "rls with the caller's limit")
		withErrors["a route"] = func(s *sender, _ string) reply { return s.post("/v1/route/httproute/shop/web?gateway=edge/public", "") }
		for _, address := range []string{publicAddress, "2001:db8::9"} {
			s := e.from(address, nil)
			s.gets(403, address, withErrors, "web")
			s.gets(403, address, holdRoutes, hold)
			s.isDeniedLikeEnvoy()
			s.passesHealthChecks()
		}
		if after := domainRoutes["balance"](own, "web"); after != before {
			t.Errorf("the balance was %v, and is %v", before, after)
		}
		e.hasMetric(`sluice_requests_unauthorized_total{action="refused",frontend="extproc",reason="public_address"} 2`)
		own.gets(200, "a private address", domainRoutes, "web")
	})
}

// isDeniedLikeEnvoy expects denials in both protocols of Envoy, which fails open after an error.
func (s *sender) isDeniedLikeEnvoy() {
	s.t.Helper()
	const advice = "--allowed-public-networks"
	answer, err := s.envoy("web", &ratelimitv3.RateLimitDescriptor{})
	if answer.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT || len(answer.GetStatuses()) != 1 || !bytes.Contains(answer.GetRawBody(), []byte(advice)) {
		s.t.Errorf("the rate limit filter gets %v, %v", answer, err)
	}
	stream, err := extprocv3.NewExternalProcessorClient(s.conn).Process(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	message, err := stream.Recv()
	if r := message.GetImmediateResponse(); r.GetStatus().GetCode() != http.StatusForbidden || !bytes.Contains(r.GetBody(), []byte(advice)) {
		s.t.Errorf("ext_proc gets %v, %v", message, err)
	}
}

// passesHealthChecks makes the checks of the shipped files. If they failed, a proxy would stop asking, and fail open.
func (s *sender) passesHealthChecks() {
	s.t.Helper()
	health, err := healthv1.NewHealthClient(s.conn).Check(s.ctx, &healthv1.HealthCheckRequest{})
	if got := s.post("/", ""); health.GetStatus() != healthv1.HealthCheckResponse_SERVING || got.code != http.StatusNotFound {
		s.t.Errorf("the health checks get %v, %v and %v", health, err, got)
	}
}

func TestWhenAPublicAddressMayCall(t *testing.T) {
	listed := func(network string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(network)} }
	for name, c := range map[string]struct {
		protection v1alpha1.Protection
		networks   []netip.Prefix
		pod        string
		want       int
	}{
		"its network is listed":   {networks: listed("203.0.113.0/24"), want: 200},
		"another one is listed":   {networks: listed("198.51.100.0/24"), want: 403},
		"an open enforcer":        {protection: v1alpha1.ProtectionOpen, want: 200},
		"a pod":                   {pod: "10.96.0.1", want: 200},
		"a pod with another list": {pod: "10.96.0.1", networks: listed("198.51.100.0/24"), want: 403},
	} {
		t.Run(name, func(t *testing.T) {
			o := outsideKubernetes(t)
			o.Protection = c.protection
			o.AllowedPublicNetworks = c.networks
			t.Setenv(podVariable, c.pod)
			enforcertest.InMemory(t, func(t *testing.T) {
				s := start(t, o).from(publicAddress, nil)
				for _, route := range []string{"check", "gRPC Check"} {
					if got := domainRoutes[route](s, "web"); got.code != c.want {
						t.Errorf("%s: %v, want %d", route, got, c.want)
					}
				}
			})
		})
	}
	o := outsideKubernetes(t)
	o.Protection = v1alpha1.ProtectionOpen
	o.AllowedPublicNetworks = listed("203.0.113.0/24")
	if _, err := enforcer.New(t.Context(), o); err == nil || !strings.Contains(err.Error(), "--allowed-public-networks has an effect only") {
		t.Errorf("a list without effect: %v", err)
	}
}

func TestAPublicAddressMayCallWithACertificate(t *testing.T) {
	o := outsideKubernetes(t)
	enforcertest.InMemory(t, func(t *testing.T) {
		authority := certtest.New(t)
		withCertificates(t, &o, authority)
		o.TLSPermissive = true
		e := start(t, o)
		e.from(publicAddress, authority.Client(serverName, authority.Issue("proxy"))).gets(200, "a certificate", domainRoutes, "web")
		e.from(publicAddress, nil).gets(403, "plain text", holdRoutes, "hold")
	})
}

func TestPublicAddressesCannotFloodTheLog(t *testing.T) {
	o := outsideKubernetes(t)
	enforcertest.InMemory(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "log")
		o.Log = logTo(t, path)
		e := start(t, o)
		for i := range 40 {
			domainRoutes["check"](e.from(fmt.Sprint("203.0.113.", i/2), nil), "web")
		}
		domainRoutes["forward auth"](e.from("10.0.0.1", nil), "web")
		text, err := os.ReadFile(path)
		if n := bytes.Count(text, []byte("--allowed-public-networks")); n != 16 || !bytes.Contains(text, []byte("caller 203.0.113.0 ")) {
			t.Errorf("%d warnings, want 16 that name their callers: %s %v", n, text, err)
		}
		if !bytes.Contains(text, []byte("does not report the path")) {
			t.Errorf("they have crowded out the warning about a proxy: %s", text)
		}
	})
}
