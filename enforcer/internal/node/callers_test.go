package node_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

func TestCallersReachOnlyTheDomainsOfTheirNamespaces(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		issuer := tokentest.New()
		o := protected(t, v1alpha1.ProtectionRestricted, issuer)
		o.Callers = []string{"serviceaccount:edge/all=*", "serviceaccount:edge/some=blog,shop"}
		e := start(t, o)
		shop := e.as(issuer.Token("shop", "web"), nil)
		bank := e.as(issuer.Token("bank", "web"), nil)
		nobody := e.as("", nil)
		before := shop.post("/v1/balance/web", "{}")
		nobody.gets(401, "no token", domainRoutes, "web")
		e.as(issuer.Forger().Token("shop", "web"), nil).gets(401, "a forged token", domainRoutes, "web")
		bank.gets(403, "another namespace", domainRoutes, "web")
		e.as(issuer.Token("edge", "other"), nil).gets(403, "a neighbour of a gateway", domainRoutes, "web")
		if after := shop.post("/v1/balance/web", "{}"); strings.Count(after.text, `"used":0`) != 2 {
			t.Errorf("refused calls have changed the balance from %v to %v", before, after)
		}
		for name, call := range domainRoutes {
			if foreign, unknown := call(bank, "web"), call(bank, "shop.unknown"); foreign != unknown {
				t.Errorf("%s reveals which domains exist: %v and %v", name, foreign, unknown)
			}
		}
		for range 2 { // the limit leak would deny the second round
			shop.gets(200, "the owner", domainRoutes, "web")
		}
		e.as(issuer.Token("edge", "all"), nil).gets(200, "a gateway", domainRoutes, "ledger")
		some := e.as(issuer.Token("edge", "some"), nil)
		some.gets(200, "a gateway of shop", domainRoutes, "web")
		some.gets(403, "a gateway of shop", domainRoutes, "ledger")
		if got := shop.post("/v1/auth/shop.later", ""); got.code != http.StatusOK {
			t.Errorf("an own domain without a policy: %v", got)
		}
		if all, err := shop.batch(&limitsv1.Request{Domain: "ledger"}, &limitsv1.Request{Domain: "web"}); err != nil || all[0].GetAdmitted() || !all[1].GetAdmitted() {
			t.Errorf("a batch with a foreign and an own domain: %v, %v", all, err)
		}
		if _, err := healthv1.NewHealthClient(nobody.conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
			t.Errorf("a health check: %v", err)
		}
		e.hasMetric(`sluice_requests_unauthorized_total{action="refused",frontend="http",reason="no_credentials"} 5`)
	})
}

func TestARefusalIsLogged(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		issuer := tokentest.New()
		path := filepath.Join(t.TempDir(), "log")
		o := protected(t, v1alpha1.ProtectionRestricted, issuer)
		o.Log = logTo(t, path)
		token := issuer.Token("bank", "api")
		start(t, o).as(token, nil).gets(403, "another namespace", domainRoutes, "web")
		text, err := os.ReadFile(path)
		if n := bytes.Count(text, []byte(`caller 127.0.0.1 with ServiceAccount bank/api of domain \"web\" is refused`)); n != 1 || bytes.Contains(text, []byte(token)) {
			t.Errorf("want one warning, and no token: %s %v", text, err)
		}
	})
}

func TestHoldsBelongToTheirNamespace(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		issuer := tokentest.New()
		o := protected(t, v1alpha1.ProtectionRestricted, issuer)
		o.Callers = []string{"serviceaccount:edge/all=*"}
		pool := startPool(t, 2, o)
		shop, bank := pool[0].as(issuer.Token("shop", "web"), nil), pool[0].as(issuer.Token("bank", "web"), nil)
		slots, err := shop.batch(&limitsv1.Request{Domain: "web", TakeSlots: true})
		if err != nil {
			t.Fatal(err)
		}
		reserved, err := limitsv1.NewLimitsClient(shop.conn).Reserve(shop.ctx, &limitsv1.ReserveRequest{Request: &limitsv1.Request{Domain: "web"}})
		if err != nil {
			t.Fatal(err)
		}
		other := pool[1].as(shop.token, nil)
		for _, hold := range []string{slots[0].GetHold(), reserved.GetHold(), shop.reserve(), pool[0].as(issuer.Token("edge", "all"), nil).reserve()} {
			plain, _, _ := strings.Cut(hold, "~")
			pool[0].as("", nil).gets(401, "no token", holdRoutes, hold)
			bank.gets(403, "another namespace", holdRoutes, hold)
			bank.gets(403, "without the namespace", holdRoutes, plain)
			for _, route := range []string{"renew", "gRPC Renew", "gRPC Settle", "settle"} {
				if got := holdRoutes[route](other, hold); got.code != http.StatusOK {
					t.Errorf("the owner at another enforcer, %s: %v", route, got)
				}
			}
		}
	})
}

// During the change to Restricted, a pool has enforcers of both levels.
func TestBaselineCountsWhatRestrictedWouldRefuse(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		issuer := tokentest.New()
		a, b := protected(t, v1alpha1.ProtectionBaseline, issuer), protected(t, v1alpha1.ProtectionRestricted, issuer)
		a.GossipListen = enforcertest.FreeAddress(t)
		b.GossipListen = enforcertest.FreeAddress(t)
		b.Node = "restricted"
		a.Peers, b.Peers = b.GossipListen, a.GossipListen
		baseline, restricted := launch(t, a), launch(t, b)
		baseline.AwaitReady()
		restricted.AwaitReady()
		baseline.as("", nil).gets(200, "no token", domainRoutes, "web")
		baseline.as("invalid", nil).gets(200, "an invalid token", domainRoutes, "web")
		baseline.hasMetric(`sluice_requests_unauthorized_total{action="allowed",frontend="http",reason="no_credentials"} 5`)
		baseline.hasMetric(`sluice_requests_unauthorized_total{action="allowed",frontend="client",reason="invalid_token"} 3`)
		if hold := baseline.as("", nil).reserve(); strings.Contains(hold, "~") {
			t.Errorf("a caller without credentials gets %s, which older releases cannot settle", hold)
		}
		token := issuer.Token("shop", "web")
		shop := baseline.as(token, nil)
		enforcertest.Soon(t, "the token to be verified", func() error {
			if hold := shop.reserve(); !strings.Contains(hold, "~shop~") {
				return fmt.Errorf("got %s", hold)
			}
			return nil
		})
		if got := holdRoutes["settle"](restricted.as(token, nil), shop.reserve()); got.code != http.StatusOK {
			t.Errorf("a hold from before the change: %v", got)
		}
	})
}

func TestTheStateHasTheLevelAndTheRefusedCallers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o := protected(t, v1alpha1.ProtectionRestricted, tokentest.New())
		o.Kubeconfig = ""
		o.TLSPermissive = true // without an API server, the admin port trusts loopback
		authority := certtest.New(t)
		withCertificates(t, &o, authority)
		e := start(t, o)
		e.as("a token", nil).gets(401, "a token without an API server", domainRoutes, "web")
		state, err := fetch(t, "https://"+e.Admin+"/v1/state", authority.Client(serverName))
		if !strings.Contains(state, `"protection":"Restricted"`) || !strings.Contains(state, "is refused") {
			t.Errorf("got %s, %v", state, err)
		}
	})
}

func TestAnOpenEnforcerHidesTheToken(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		s := start(t, protected(t, v1alpha1.ProtectionOpen, tokentest.New())).as("secret", nil)
		for range 2 { // the limit leak would deny the second round
			s.gets(200, "an open enforcer", domainRoutes, "web")
		}
	})
}

func TestCertificatesIdentifyCallers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		for _, permissive := range []bool{false, true} {
			issuer, authority := tokentest.New(), certtest.New(t)
			o := protected(t, v1alpha1.ProtectionRestricted, issuer)
			o.Callers = []string{"certificate:nginx.shop=shop", "certificate:spiffe://example.org/bank=bank"}
			o.TLSPermissive = permissive
			withCertificates(t, &o, authority)
			e := start(t, o)
			with := func(names ...string) *tls.Config { return authority.Client(serverName, authority.Issue(names...)) }
			shop := with("other", "nginx.shop")
			shop.ClientSessionCache = tls.NewLRUClientSessionCache(1)
			e.as("", shop).gets(200, "a DNS name", domainRoutes, "web")
			e.as("", shop).gets(403, "a DNS name", domainRoutes, "ledger")
			e.as("invalid", shop).gets(200, "a resumed session, with the token of an end user", domainRoutes, "web")
			e.as(issuer.Token("bank", "api"), shop).gets(403, "the token of an end user", domainRoutes, "ledger")
			e.as("", with("spiffe://example.org/bank")).gets(200, "a URI", domainRoutes, "ledger")
			e.as("", with("other")).gets(403, "a certificate without a binding", domainRoutes, "web")
			e.as(issuer.Token("shop", "web"), with("other")).gets(200, "a token beside such a certificate", domainRoutes, "web")
			if permissive {
				e.as("", nil).gets(401, "plain text", domainRoutes, "web")
			}
		}
	})
}

// This test uses real sockets, whose throttle remembers the identity of a client.
func TestEachConnectionKeepsItsCaller(t *testing.T) {
	t.Parallel()
	authority := certtest.New(t)
	o := enforcer.Options{
		Node: "n", Policies: enforcertest.PolicyFile(t, twoTeams), Protection: v1alpha1.ProtectionRestricted,
		Callers: []string{"certificate:nginx.shop=shop", "certificate:nginx.bank=bank"},
	}
	withCertificates(t, &o, authority)
	e := start(t, o)
	shop := e.as("", authority.Client(serverName, authority.Issue("nginx.shop")))
	bank := e.as("", authority.Client(serverName, authority.Issue("nginx.bank")))
	shop.gets(200, "the owner", domainRoutes, "web")
	bank.gets(403, "another namespace", domainRoutes, "web")
	bank.gets(200, "the owner", domainRoutes, "ledger")
	shop.gets(403, "another namespace", domainRoutes, "ledger")
}

func TestARestartedEnforcerVerifiesTokensWithoutTheAPIServer(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		issuer := tokentest.New()
		server := enforcertest.Serve(t, issuer)
		o := inKubernetes(t, server.URL)
		o.Protection = v1alpha1.ProtectionRestricted
		e := start(t, o)
		enforcertest.Soon(t, "the keys in the journal", func() error { _, err := os.Stat(filepath.Join(o.Journal, "token-keys")); return err })
		e.Stop()
		issuer.Down.Store(true)
		e = start(t, o)
		if got := e.as(issuer.Token("shop", "web"), nil).post("/v1/check/web", "{}"); got.code != http.StatusOK {
			t.Errorf("a new token: %v", got)
		}
		e.as(issuer.Forger().Token("shop", "web"), nil).gets(401, "a forged token", domainRoutes, "web")
	})
}

func TestFrontEndsReportARefusedRefund(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		s := start(t, protected(t, v1alpha1.ProtectionBaseline, tokentest.New())).as("", nil)
		const advice = " refuses refunds: set refunds: Allow"
		for path, body := range map[string]string{
			"/v1/check/ledger": `{"cost":-1}`,
			"/json":            `{"domain":"ledger","descriptors":[{"entries":[{"key":"k","value":"v"}],"isNegativeHits":true}]}`,
		} {
			if got := s.post(path, body); got.code != http.StatusForbidden || !strings.Contains(got.text, advice) {
				t.Errorf("%s: %v", path, got)
			}
		}
		if all, err := s.batch(&limitsv1.Request{Domain: "ledger", Cost: new(int64(-1))}); !all[0].GetPermissionDenied() || !strings.Contains(all[0].GetError(), advice) {
			t.Errorf("gRPC Check: %v, %v", all, err)
		}
		answer, err := s.envoy("ledger", &ratelimitv3.RateLimitDescriptor{IsNegativeHits: true})
		if answer.GetOverallCode() != rlsv3.RateLimitResponse_OVER_LIMIT || !bytes.Contains(answer.GetRawBody(), []byte(advice)) {
			t.Errorf("rls: %v, %v", answer, err)
		}
	})
}
