package recent_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestSelectingTheRequestsOfRoutes(t *testing.T) {
	r := recent.New(func() limit.Instant { return 1 })
	limited := &request.Answer{KnownDomain: true, Applied: []request.Verdict{{Quota: quota}}}
	add(r, "gateway:edge/a", "a", answers["not_limited"])
	add(r, "gateway:edge/a:httproute/shop/cart/pay", "b", limited)
	add(r, "gateway:edge/b:httproute/bank/x:httproute/shop/cart", "c", answers["not_limited"])
	add(r, "gateway:edge/b:httproute/shop/carts", "d", answers["not_limited"])
	add(r, "shop.web", "e", limited)
	for domain, want := range map[string]string{
		"gateway:edge/a": "ab", "gateway::httproute/shop/cart": "bc", "gateway::httproute/shop/cart/pay": "b",
		"gateway:edge/b:httproute/shop/cart": "c", "shop.web": "be",
	} {
		if got := slices.Sorted(slices.Values(paths(r.List(domain, 10)))); strings.Join(got, "") != want {
			t.Errorf("%s selects %v, want %s", domain, got, want)
		}
	}
}

type secretClaims struct{}

func (secretClaims) Claim(_, _ string) string { return "secret" }

func TestClaimsAndCookiesAreNotShown(t *testing.T) {
	r := recent.New(now)
	r.Add("extproc", &request.Request{HTTP: &request.HTTP{JWT: secretClaims{}, Headers: request.Values{"cookie": "session=secret"}}}, answers["admitted"])
	if text, err := json.Marshal(r.List("", 1)); err != nil || strings.Contains(string(text), "secret") || !strings.Contains(string(text), `"cookie":"#`) {
		t.Errorf("the request is %s, %v", text, err)
	}
}
