package caller

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/metadata"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

// restricted returns a front end without policies, and a token of shop/web.
func restricted(t testing.TB) (*Frontend, string) {
	t.Helper()
	e, err := engine.New(engine.Options{Node: "n", MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	metrics, err := NewMetrics(prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	cluster, log := tokentest.New(), slog.New(slog.DiscardHandler)
	keys, _ := cluster.Keys(t.Context())
	return New(Options{
		Protection: v1alpha1.ProtectionRestricted, Tokens: token.New(token.Options{Keys: keys}), Certificates: true,
		Engine: e, Now: func() limit.Instant { return 0 }, Metrics: metrics, Log: log, Warn: func(string, netip.Addr, func() string) {},
	}).Frontend("test"), cluster.Token("shop", "web")
}

func TestAKnownCallerCostsAlmostNoAllocation(t *testing.T) {
	f, text := restricted(t)
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	values := []string{text}
	if n := testing.AllocsPerRun(100, func() {
		r.Header[Header] = values
		if _, err := f.AuthorizeDomain(r, "shop.web"); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("HTTP: %v allocations, want none", n)
	}
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(metadataKey, text))
	if n := testing.AllocsPerRun(100, func() {
		if err := f.AuthorizeGRPC(ctx, "shop.web"); err != nil {
			t.Fatal(err)
		}
	}); n > 1 {
		t.Errorf("gRPC: %v allocations, want only gRPC's copy of the metadata", n)
	}
}

func TestARouteBelongsToTheNamespaceOfItsGateway(t *testing.T) {
	f, text := restricted(t)
	ledger := policy.Policy{
		Namespace: "bank", Name: "ledger", Domain: "bank.ledger", Targets: []policy.Target{{Kind: request.HTTPRoute, Name: "ledger"}},
		Limits: []policy.Limit{{Name: "all", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}}},
	}
	snapshot, err := policy.Compile(&policy.Document{
		Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{ledger}, Gateways: []string{"edge/public", "shop/public"},
	})
	if err != nil {
		t.Fatal(err)
	}
	f.guard.Engine.Driver().SetPolicy(0, snapshot)
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(metadataKey, text))
	for domain, allowed := range map[string]bool{
		"gateway:shop/public":                          true,
		"gateway:shop/public:httproute/bank/ledger":    true,
		"gateway:shop/invented:httproute/bank/another": true, // it has no policy
		"gateway:shop/invented:httproute/bank/ledger":  false,
		"gateway:edge/public":                          false,
		"gateway:edge/public:httproute/shop/cart":      false,
	} {
		if err := f.AuthorizeGRPC(ctx, domain); (err == nil) != allowed {
			t.Errorf("a caller of shop asks for %s: %v", domain, err)
		}
	}
}

func TestTheLastTokenCounts(t *testing.T) {
	f, text := restricted(t)
	for allowed, values := range map[bool][]string{true: {"from-a-client", "Bearer " + text}, false: {text, "invalid"}} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header[Header] = values
		if _, err := f.AuthorizeDomain(r, "shop"); (err == nil) != allowed {
			t.Errorf("%.20q: %v", values, err)
		}
	}
}

func FuzzOnlyTheBoundHandleIsAllowed(f *testing.F) {
	front, text := restricted(f)
	const handle = "000102030405060708090a0b0c0d0e0f"
	own, foreign := front.Bind(handle, "shop"), front.Bind(handle, "bank")
	signature := own[strings.LastIndexByte(own, '~'):]
	for _, seed := range []string{own, foreign, handle, "", "~", "~~", handle + "~shop~", strings.Replace(foreign, "bank", "shop", 1), "ff" + handle[2:] + "~shop" + signature} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, sent string) {
		c := front.GRPC(metadata.NewIncomingContext(t.Context(), metadata.Pairs(metadataKey, text)))
		if err := c.Hold(sent); err == nil && !strings.HasPrefix(sent, handle+"~shop~") || err != nil && sent == own {
			t.Errorf("%q: %v", sent, err)
		}
	})
}

func TestParseBindings(t *testing.T) {
	b, err := ParseBindings([]string{"serviceaccount:edge/envoy=shop,blog certificate:https://example.org/?a=b=*", "serviceaccount:edge/envoy=bank"})
	envoy := b.accounts[token.Account{Namespace: "edge", Name: "envoy"}]
	if err != nil || len(envoy) != 3 || envoy.has("other") || !b.certificates["https://example.org/?a=b"].has("other") {
		t.Errorf("got %v, %v", b, err)
	}
	for _, text := range []string{"certificate:a", "certificate:=shop", "certificate:a=", "certificate:a=shop*", "serviceaccount:edge=shop", "serviceaccount:*/a=shop", "user:a=shop"} {
		if _, err := ParseBindings([]string{text}); err == nil {
			t.Errorf("%q is valid", text)
		}
	}
}

func FuzzParseBindings(f *testing.F) {
	f.Add("serviceaccount:edge/envoy=shop,blog certificate:a=*")
	f.Fuzz(func(t *testing.T, text string) {
		b, _ := ParseBindings([]string{text})
		for name, set := range b.certificates {
			if name == "" || len(set) == 0 || set[""] {
				t.Errorf("%q binds %q to %v", text, name, set)
			}
		}
	})
}

func BenchmarkAKnownToken(b *testing.B) {
	f, text := restricted(b)
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	values := []string{text}
	for b.Loop() {
		r.Header[Header] = values
		if _, err := f.AuthorizeDomain(r, "shop.web"); err != nil {
			b.Fatal(err)
		}
	}
}
