// Package callers measures what protection Restricted adds to the CPU time of a call.
package callers

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

const policy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: by-key, key: ["request.headers['x-api-key']"], rate: {requests: 1000000000, per: 1s}}
  - {name: by-descriptor, key: ["descriptor['key']"], rate: {requests: 1000000000, per: 1s}}
`

// callsInARound is small, so that a change of the machine's load affects all sides alike.
const callsInARound = 100

// pairs is the number of enforcers of each level. Two equal processes can differ by 2 %.
const pairs = 8

// BenchmarkProtection compares the CPU time of enforcer processes with Open and with Restricted. An
// operation is one round of calls for each side, and each percentage is the median of all rounds:
//
//   - checks: Restricted against Open, both with a token
//   - header: Open with a token against Open without one
//   - certificate: Restricted against Open, both with a client certificate
func BenchmarkProtection(b *testing.B) {
	tokens, authority := tokentest.New(), certtest.New(b)
	open, restricted := startEnforcers(b, tokens, authority)
	token := tokens.Token("shop", "web")
	mutual := authority.Client("sluice", authority.Issue("proxy"))
	for _, route := range []struct {
		name string
		call func(*side) error
	}{{"forward-auth", (*side).forwardAuth}, {"rls", (*side).rls}, {"reserve-settle", (*side).reserveAndSettle}} {
		b.Run(route.name, func(b *testing.B) {
			var groups [pairs][]*side
			for i := range groups {
				groups[i] = []*side{
					connect(b, open[i], "", nil), connect(b, open[i], token, nil), connect(b, open[i], "", mutual),
					connect(b, restricted[i], token, nil), connect(b, restricted[i], "", mutual),
					connect(b, restricted[i], token, nil), // only gives both processes equally warm caches
				}
			}
			var base, checks, header, certificate []float64
			for b.Loop() {
				sides := groups[len(base)%pairs]
				seconds := make([]float64, len(sides))
				for _, i := range rand.Perm(len(sides)) {
					seconds[i] = sides[i].round(b, route.call)
				}
				plain := seconds[0]
				carried := seconds[1]
				encrypted := seconds[2]
				checked := seconds[3]
				certified := seconds[4]
				base = append(base, plain)
				checks = append(checks, checked/carried)
				header = append(header, carried/plain)
				certificate = append(certificate, certified/encrypted)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(base)*1e6/callsInARound, "open-µs/call")
			for unit, ratios := range map[string][]float64{"checks-%": checks, "header-%": header, "certificate-%": certificate} {
				b.ReportMetric(100*(median(ratios)-1), unit)
			}
		})
	}
}

func startEnforcers(b *testing.B, tokens *tokentest.Issuer, authority *certtest.Authority) (open, restricted program.Pool) {
	dir := b.TempDir()
	pair := authority.Issue("sluice")
	apiServer := httptest.NewServer(tokens)
	b.Cleanup(apiServer.Close)
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		check(b, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	binary, err := program.BuildEnforcer(b.Context(), "../..", dir)
	check(b, err)
	stage, err := program.NewStageIn(b.Context(), dir, io.Discard)
	check(b, err)
	b.Cleanup(stage.Kill)
	flags := []string{
		"--policies", file("web.yaml", policy), "--tls-permissive", "--tls-client-ca-file", file("ca.crt", string(authority.PEM)),
		"--tls-cert-file", file("tls.crt", string(pair.Certificate)), "--tls-private-key-file", file("tls.key", string(pair.Key)),
	}
	start := func(name string, more ...string) *program.Enforcer {
		e, err := stage.NewEnforcer(name, binary, slices.Concat(flags, more)...)
		check(b, err)
		e.Env = []string{"GOMAXPROCS=1"} // the default of a pool; idle threads would add CPU time
		check(b, e.Start())
		check(b, stage.Eventually(name+" to answer", connect(b, e, tokens.Token("shop", "web"), nil).forwardAuth))
		return e
	}
	kubeconfig := file("kubeconfig", tokentest.Kubeconfig(apiServer.URL))
	for i := range pairs {
		open = append(open, start(fmt.Sprint("open-", i)))
		restricted = append(restricted, start(fmt.Sprint("restricted-", i), "--protection", "Restricted", "--callers", "certificate:proxy=shop", "--kubeconfig", kubeconfig))
	}
	return open, restricted
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// side is a caller of one enforcer.
type side struct {
	ctx      context.Context
	enforcer *program.Enforcer
	url      string
	header   http.Header
	http     *http.Client
	envoy    rlsv3.RateLimitServiceClient
}

func connect(b *testing.B, e *program.Enforcer, token string, config *tls.Config) *side {
	s := &side{ctx: b.Context(), enforcer: e, url: "http://" + e.HTTP, http: &http.Client{Transport: &http.Transport{TLSClientConfig: config}}}
	s.header = http.Header{
		"X-Api-Key": {"acme"}, "X-Forwarded-Method": {"GET"}, "X-Forwarded-Host": {"shop.example"}, "X-Forwarded-Uri": {"/cart"}, "X-Forwarded-For": {"203.0.113.9"},
	}
	security := insecure.NewCredentials()
	if config != nil {
		s.url = "https://" + e.HTTP
		security = credentials.NewTLS(config)
	}
	if token != "" {
		s.header.Set("Sluice-Token", token)
		s.ctx = metadata.AppendToOutgoingContext(s.ctx, "sluice-token", token)
	}
	conn, err := grpc.NewClient(e.RLS, grpc.WithTransportCredentials(security))
	check(b, err)
	b.Cleanup(func() { _ = conn.Close() })
	s.envoy = rlsv3.NewRateLimitServiceClient(conn)
	return s
}

// round returns the CPU time of the enforcer for some calls, in seconds.
func (s *side) round(b *testing.B, call func(*side) error) float64 {
	before := s.cpu(b)
	for range callsInARound {
		check(b, call(s))
	}
	return (s.cpu(b) - before).Seconds()
}

// cpu returns the CPU time of the enforcer so far.
func (s *side) cpu(b *testing.B) time.Duration {
	var t unix.Timespec
	check(b, unix.ClockGettime(int32(^s.enforcer.PID()<<3|2), &t)) // the result of clock_getcpuclockid
	return time.Duration(t.Nano())
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func (s *side) send(method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(s.ctx, method, s.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = s.header
	resp, err := s.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, bytes.TrimSpace(answer))
	}
	return answer, err
}

func (s *side) forwardAuth() error {
	_, err := s.send(http.MethodGet, "/v1/auth/web", "")
	return err
}

func (s *side) reserveAndSettle() error {
	var reserved struct{ Hold string }
	answer, err := s.send(http.MethodPost, "/v1/reserve/web", `{"cost":1}`)
	if err = errors.Join(err, json.Unmarshal(answer, &reserved)); err != nil {
		return err
	}
	_, err = s.send(http.MethodPost, "/v1/settle/"+reserved.Hold, `{"cost":2}`)
	return err
}

func (s *side) rls() error {
	descriptor := &ratelimitv3.RateLimitDescriptor{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "key", Value: "acme"}}}
	_, err := s.envoy.ShouldRateLimit(s.ctx, &rlsv3.RateLimitRequest{Domain: "web", Descriptors: []*ratelimitv3.RateLimitDescriptor{descriptor}})
	return err
}
