package node_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

// twoTeams has the domain web of namespace shop, and the domain ledger of namespace bank.
const twoTeams = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: monthly, rate: {requests: 1000, per: 720h}}
  - {name: parallel, inFlight: {requests: 100, timeout: 1m}}
  - {name: leak, when: ["request.headers['sluice-token'] != ''"], key: [request.path], rate: {requests: 1, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ledger, namespace: bank}
spec:
  domain: ledger
  limits:
  - {name: by-key, key: ["request.headers['x-api-key']"], rate: {requests: 1000000000, per: 1s}}
  - {name: by-descriptor, key: ["descriptor['k']"], rate: {requests: 1000000000, per: 1s}}
`

// protected returns the options of a standalone enforcer that verifies the tokens of an issuer.
func protected(t testing.TB, level v1alpha1.Protection, issuer *tokentest.Issuer) enforcer.Options {
	t.Helper()
	dir := t.TempDir()
	o := enforcer.Options{Node: "n", Policies: filepath.Join(dir, "teams.yaml"), Protection: level}
	writePolicy(t, o.Policies, twoTeams)
	if level.AtLeastBaseline() {
		o.Kubeconfig = filepath.Join(dir, "kubeconfig")
		writePolicy(t, o.Kubeconfig, tokentest.Kubeconfig(enforcertest.Serve(t, issuer).URL))
	}
	return o
}

// withCertificates makes an enforcer use the certificates of an authority, for itself and its clients.
func withCertificates(t testing.TB, o *enforcer.Options, authority *certtest.Authority) {
	t.Helper()
	dir := t.TempDir()
	pair := authority.Issue(serverName)
	o.TLSCertFile = filepath.Join(dir, "tls.crt")
	o.TLSPrivateKeyFile = filepath.Join(dir, "tls.key")
	o.TLSClientCAFiles = []string{filepath.Join(dir, "ca.crt")}
	writePolicy(t, o.TLSCertFile, string(pair.Certificate))
	writePolicy(t, o.TLSPrivateKeyFile, string(pair.Key))
	writePolicy(t, o.TLSClientCAFiles[0], string(authority.PEM))
}

// sender calls one enforcer with some credentials.
type sender struct {
	t          testing.TB
	ctx        context.Context
	url, token string
	http       *http.Client
	conn       *grpc.ClientConn
}

// as returns a sender with a token, unless that is "", and with TLS, unless config is nil.
func (r *running) as(token string, config *tls.Config) *sender {
	r.t.Helper()
	s := &sender{t: r.t, ctx: r.t.Context(), url: "http://" + r.HTTP, token: token, http: &http.Client{Transport: enforcertest.Transport(config)}}
	security := insecure.NewCredentials()
	if config != nil {
		s.url = "https://" + r.HTTP
		security = credentials.NewTLS(config)
	}
	if token != "" {
		s.ctx = metadata.AppendToOutgoingContext(s.ctx, "sluice-token", token)
	}
	s.conn = r.connectWith(grpc.WithTransportCredentials(security))
	r.t.Cleanup(s.http.CloseIdleConnections)
	return s
}

// reply is the answer of any route, with the HTTP status that corresponds to a gRPC code.
type reply struct {
	code int
	text string
}

func replyOf(err error) reply {
	code := map[codes.Code]int{codes.OK: 200, codes.Unauthenticated: 401, codes.PermissionDenied: 403}[status.Code(err)]
	return reply{code, status.Convert(err).Message()}
}

func (s *sender) post(path, body string) reply {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if s.token != "" {
		req.Header.Set("Sluice-Token", s.token)
	}
	resp, err := s.http.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return reply{resp.StatusCode, string(text)}
}

func (s *sender) batch(requests ...*limitsv1.Request) ([]*limitsv1.Decision, error) {
	stream, err := limitsv1.NewLimitsClient(s.conn).Check(s.ctx, &limitsv1.CheckRequest{Requests: requests})
	all := make([]*limitsv1.Decision, len(requests))
	for left := len(all); err == nil && left > 0; {
		var answer *limitsv1.CheckResponse
		answer, err = stream.Recv()
		for _, d := range answer.GetDecisions() {
			all[d.GetRequest()] = d
			left--
		}
	}
	return all, err
}

func (s *sender) envoy(domain string, d *ratelimitv3.RateLimitDescriptor) (*rlsv3.RateLimitResponse, error) {
	d.Entries = []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "k", Value: "v"}}
	return rlsv3.NewRateLimitServiceClient(s.conn).ShouldRateLimit(s.ctx, &rlsv3.RateLimitRequest{Domain: domain, Descriptors: []*ratelimitv3.RateLimitDescriptor{d}})
}

// process asks about a request as Envoy's ext_proc filter does.
func process(ctx context.Context, conn *grpc.ClientConn, domain string) error {
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ctx, "sluice-domain", domain))
	defer cancel()
	stream, err := extprocv3.NewExternalProcessorClient(conn).Process(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestHeaders{}}) // Recv returns the error
	if _, err = stream.Recv(); err == nil {
		_ = stream.CloseSend()
		_, err = stream.Recv() // the slot has returned when the stream ends
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// domainRoutes are all calls that name a domain.
var domainRoutes = map[string]func(s *sender, domain string) reply{
	"forward auth":           func(s *sender, d string) reply { return s.post("/v1/auth/"+d, "") },
	"forward auth with path": func(s *sender, d string) reply { return s.post("/v1/auth/"+d+"/login", "") },
	"check":                  func(s *sender, d string) reply { return s.post("/v1/check/"+d, "{}") },
	"reserve":                func(s *sender, d string) reply { return s.post("/v1/reserve/"+d, `{"cost":1}`) },
	"balance":                func(s *sender, d string) reply { return s.post("/v1/balance/"+d, "{}") },
	"json": func(s *sender, d string) reply {
		return s.post("/json", `{"domain":"`+d+`","descriptors":[{"entries":[{"key":"k","value":"v"}]}]}`)
	},
	"rls with the caller's limit": func(s *sender, d string) reply {
		_, err := s.envoy(d, &ratelimitv3.RateLimitDescriptor{Limit: &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 99, Unit: typev3.RateLimitUnit_HOUR}})
		return replyOf(err)
	},
	"ext_proc": func(s *sender, d string) reply { return replyOf(process(s.ctx, s.conn, d)) },
	"gRPC Check": func(s *sender, d string) reply {
		all, err := s.batch(&limitsv1.Request{Domain: d})
		if all[0].GetPermissionDenied() {
			return reply{http.StatusForbidden, all[0].GetError()}
		}
		return replyOf(err)
	},
	"gRPC Reserve": func(s *sender, d string) reply {
		_, err := limitsv1.NewLimitsClient(s.conn).Reserve(s.ctx, &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: d}})
		return replyOf(err)
	},
	"gRPC Balance": func(s *sender, d string) reply {
		_, err := limitsv1.NewBalancesClient(s.conn).Balance(s.ctx, &limitsv1.BalanceRequest{Request: &limitsv1.Request{Domain: d}})
		return replyOf(err)
	},
}

// holdRoutes are all calls that name a hold.
var holdRoutes = map[string]func(s *sender, hold string) reply{
	"settle": func(s *sender, h string) reply { return s.post("/v1/settle/"+h, `{"cost":500}`) },
	"renew":  func(s *sender, h string) reply { return s.post("/v1/renew/"+h, "{}") },
	"gRPC Settle": func(s *sender, h string) reply {
		_, err := limitsv1.NewLimitsClient(s.conn).Settle(s.ctx, &limitsv1.SettleRequest{Hold: h})
		return replyOf(err)
	},
	"gRPC Renew": func(s *sender, h string) reply {
		_, err := limitsv1.NewLimitsClient(s.conn).Renew(s.ctx, &limitsv1.RenewRequest{Hold: h})
		return replyOf(err)
	},
}

// gets checks that all routes answer a domain or a hold with a status.
func (s *sender) gets(want int, who string, routes map[string]func(*sender, string) reply, subject string) {
	s.t.Helper()
	for name, call := range routes {
		if got := call(s, subject); got.code != want {
			s.t.Errorf("%s, %s %.20s: %v, want %d", who, name, subject, got, want)
		}
	}
}

func (s *sender) reserve() string {
	s.t.Helper()
	var answer struct{ Hold string }
	if got := s.post("/v1/reserve/web", `{"cost":1}`); json.Unmarshal([]byte(got.text), &answer) != nil || answer.Hold == "" {
		s.t.Fatalf("no hold: %v", got)
	}
	return answer.Hold
}

// logTo returns a logger that writes to a file.
func logTo(t *testing.T, path string) *slog.Logger {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return slog.New(slog.NewTextHandler(f, nil))
}
