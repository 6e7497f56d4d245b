package openapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

// Real enforcers answer as the description says. Each status, header and field of the description occurs.
func TestDescription(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		open := start(t, enforcer.Options{Policies: policies})
		issuer := tokentest.New()
		restricted := startRestricted(t, issuer)
		c := newChecker(t, restricted)

		checks(c, open)
		holds(c, open)
		itemized(c, open)
		forwardAuth(c, open)
		envoyJSON(c, open)
		invalidCalls(c, open)
		credentials(c, restricted, issuer)

		unready := startUnready(t)
		for _, call := range append(callsWithCredentials("0"), call{route: "GET /v1/openapi.json"}) {
			c.send(unready, 503, call)
		}
		if answer := c.send(startInMinority(t), 503, call{route: "POST /v1/reserve/models"}); answer["outcome"] != "denied" {
			t.Errorf("a limit that cannot be checked: %v", answer)
		}

		for what := range c.described() {
			if !c.seen[what] {
				t.Errorf("the description has %q, which no call has shown: add a call, or remove it", what)
			}
		}
	})
}

func withKey(key string) string { return `{"headers":{"x-api-key":"` + key + `"}}` }

const alice = `"descriptors":[{"entries":[{"key":"api_key","value":"alice"}]}]`

func checks(c *checker, url string) {
	const check = "POST /v1/check/storefront"
	c.send(url, 200, call{route: check, body: `{"method":"GET","path":"/a?b=c","host":"shop.example","query":{"d":"e"},"headers":{"x-api-key":"alice"},
		"source":{"principal": "spiffe://cluster.local/ns/shop/sa/cart", "address":"192.0.2.1"},"descriptors":[{"entries":[{"key":"k","value":"v"}],"cost":1}],"cost":1,
		"jwt":{"sub":"alice"},"json":{"model":"small"},"route":{"namespace":"shop","name":"cart","rule":"add"}}`})
	c.send(url, 200, call{route: check, body: withKey("alice")})
	c.send(url, 429, call{route: check, body: withKey("alice")})
	c.send(url, 429, call{route: check, body: withKey("banned")})
	c.send(url, 200, call{route: check, body: withKey("partner")})
	c.send(url, 403, call{route: check, body: `{"headers":{"x-api-key":"alice"},"cost":-1}`})
	c.send(url, 200, call{route: "POST /v1/check/misspelled"})
	c.send(url, 429, call{route: "POST /v1/check/paid", body: `{"path":"/model"}`})
	c.send(url, 200, call{route: "POST /v1/check/calls"})
	c.send(url, 429, call{route: "POST /v1/check/calls"})
	for _, key := range []string{"alice", "banned", "partner"} {
		c.send(url, 200, call{route: "POST /v1/balance/storefront", body: withKey(key)})
	}
	c.send(url, 404, call{route: "POST /v1/balance/misspelled"})
}

func (c *checker) reserve(url, domain, body string, headers ...string) (hold string) {
	c.t.Helper()
	return fmt.Sprint(c.send(url, 200, call{route: "POST /v1/reserve/" + domain, body: body, headers: headers})["hold"])
}

func holds(c *checker, url string) {
	const cost = `{"cost":1234}`
	hold := c.reserve(url, "models", `{`+alice+`,"cost":9000,"timeout":"1h","keepEstimate":true,"wait":"1s"}`)
	c.send(url, 429, call{route: "POST /v1/reserve/models", body: `{` + alice + `,"cost":9000}`})
	c.send(url, 200, call{route: "POST /v1/balance/models", body: `{` + alice + `}`})
	c.send(url, 200, call{route: "POST /v1/renew/" + hold, body: `{"timeout":"2h"}`})
	c.send(url, 200, call{route: "POST /v1/settle/" + hold, body: cost})
	c.send(url, 410, call{route: "POST /v1/renew/" + hold})
	c.send(url, 404, call{route: "POST /v1/renew/" + hold[:9]})
	c.send(url, 404, call{route: "POST /v1/settle/" + hold[:9], body: cost})
	c.reserve(url, "misspelled", "")

	hold = c.reserve(url, "jobs", `{"timeout":"1h"}`)
	c.send(url, 400, call{route: "POST /v1/settle/" + hold, body: `{"cancel":true,"cost":1}`})
	c.send(url, 200, call{route: "POST /v1/settle/" + hold, body: `{"cancel":true}`})

	hold = c.reserve(url, "searches", `{`+alice+`,"cost":1000000,"timeout":"100ms"}`)
	enforcertest.Soon(c.t, "the hold to expire", func() error {
		if balance := fmt.Sprint(c.send(url, 200, call{route: "POST /v1/balance/searches", body: `{` + alice + `}`})); !strings.Contains(balance, "used:0") {
			return fmt.Errorf("the balance is %s", balance)
		}
		return nil
	})
	c.send(url, 410, call{route: "POST /v1/settle/" + hold, body: cost})
}

func itemized(c *checker, url string) {
	settle := "POST /v1/settle/" + c.reserve(url, "chat", `{`+alice+`}`)
	for _, body := range []string{`{"costs":{"output":1}}`, `{"response":{}}`, `{"usage":{"output":1}}`} {
		c.send(url, 400, call{route: settle, body: body})
	}
	for _, body := range []string{`{"costs":{"chat/calls":-1}}`, `{"usage":{"input":-1}}`, `{"costs":{},"cost":-1}`} {
		c.send(url, 400, call{route: settle, body: body, invalid: true})
	}
	c.send(url, 200, call{route: settle, body: `{"costs":{"chat/calls":3},"request":{` + alice + `},
		"response":{"status":200,"headers":{"X-Price":"10"},"trailers":{"x-fee":"5"},"aborted":false,"neverSent":false},
		"usage":{"input":1,"cachedInput":2,"cacheWrite":3,"output":4,"model":"large"}}`})
	balances := fmt.Sprint(c.send(url, 200, call{route: "POST /v1/balance/chat", body: `{` + alice + `}`}))
	if !strings.Contains(balances, "used:3]") || !strings.Contains(balances, "used:105]") {
		c.t.Errorf("the balances are %s, want 3 and 105 used", balances)
	}

	unread := call{route: "POST /v1/settle/" + c.reserve(url, "misspelled", ""), body: `{"usage":{"output":1}}`}
	if answer := c.send(url, 200, unread); answer["warning"] == nil {
		c.t.Errorf("usage that no limit reads gets the answer %v", answer)
	}
}

const cartRoute = "GET /v1/route/httproute/shop/cart?gateway=shop/public"

func forwardAuth(c *checker, url string) {
	twoKeys := []string{"X-Api-Key", "a", "X-Api-Key", "b"}
	for _, route := range []string{"GET /v1/auth/storefront", "GET /v1/auth/storefront/cart", cartRoute} {
		key := []string{"X-Api-Key", route, "X-Forwarded-For", "192.0.2.1", "X-Forwarded-Uri", "/cart"}
		for _, status := range []int{200, 200, 429} {
			c.send(url, status, call{route: route, headers: key})
		}
		c.send(url, 400, call{route: route, headers: twoKeys})
	}
	const nginx = "GET /v1/auth/storefront?deny=403&headers=x-original&hops=1&wait=1s"
	c.send(url, 403, call{route: nginx, headers: []string{"X-Api-Key", "banned", "X-Original-Url", "https://shop.example/"}})
	c.send(url, 403, call{route: nginx, headers: twoKeys})
	c.send(url, 403, call{route: "GET /v1/auth/paid?deny=403", headers: []string{"X-Forwarded-Uri", "/plain"}})
	c.send(url, 400, call{route: "GET /v1/auth/storefront?hops=1&balancers=all"})
	c.send(url, 400, call{route: "GET /v1/auth/storefront?hops=-1", invalid: true})
	c.send(url, 400, call{route: "GET /v1/auth/storefront?headers=both", invalid: true})
}

func envoyJSON(c *checker, url string) {
	const body = `{"domain":"models","descriptors":[{"entries":[{"key":"api_key","value":"bob"}]}],"hitsAddend":6000}`
	for _, status := range []int{200, 200, 429} {
		c.send(url, status, call{route: "POST /json", body: body})
	}
	c.send(url, 200, call{route: "POST /json", body: `{"domain":"searches",` + alice + `}`})
	c.send(url, 400, call{route: "POST /json", body: `{}`, invalid: true})
}

// invalidCalls also checks that the bounds of the description are those of the enforcer.
func invalidCalls(c *checker, url string) {
	hold := c.reserve(url, "misspelled", "")
	descriptors := func(n int) string {
		return `{"descriptors":[` + strings.Repeat(`{"entries":[{}]},`, n-1) + `{"entries":[{}]}]}`
	}
	for _, path := range []string{"check/", "reserve/", "balance/"} {
		route := "POST /v1/" + path + "misspelled"
		for _, body := range []string{`{"coast":1}`, `{"cost":"1"}`, `{"descriptors":[{"entries":[]}]}`, descriptors(request.MaxDescriptors + 1)} {
			c.send(url, 400, call{route: route, body: body, invalid: true})
		}
		c.send(url, 400, call{route: "POST /v1/" + path + strings.Repeat("d", request.MaxDomain+1), invalid: true})
		c.send(url, 413, call{route: route, body: withKey(strings.Repeat("k", 64<<10))})
	}
	c.send(url, 200, call{route: "POST /v1/check/" + strings.Repeat("d", request.MaxDomain), body: descriptors(request.MaxDescriptors)})
	c.send(url, 400, call{route: "POST /v1/reserve/models", body: `{"cost":-1}`, invalid: true})
	c.send(url, 400, call{route: "POST /v1/settle/" + hold, body: `{}`, invalid: true})
	c.send(url, 400, call{route: "POST /v1/renew/" + hold, body: `{"timeout":"25h"}`})
	c.send(url, 413, call{route: "POST /v1/settle/" + hold, body: strings.Repeat(" ", 64<<10) + `{"cost":1}`})
	c.send(url, 413, call{route: "POST /v1/renew/" + hold, body: strings.Repeat(" ", 64<<10) + `{}`})
}

// callsWithCredentials returns a valid call of each operation that a Restricted pool protects.
func callsWithCredentials(hold string) []call {
	return []call{
		{route: "POST /v1/check/searches"},
		{route: "POST /v1/reserve/searches"},
		{route: "POST /v1/balance/searches"},
		{route: "POST /v1/renew/" + hold},
		{route: "POST /v1/settle/" + hold, body: `{"cost":1}`},
		{route: "GET /v1/auth/searches"},
		{route: "GET /v1/auth/searches/cart"},
		{route: cartRoute},
		{route: "POST /json", body: `{"domain":"searches",` + alice + `}`},
	}
}

func credentials(c *checker, url string, issuer *tokentest.Issuer) {
	header := c.doc.Components.SecuritySchemes["token"].Value.Name
	own := []string{header, issuer.Token("shop", "web")}
	foreign := []string{header, issuer.Token("bank", "web")}
	for _, call := range callsWithCredentials(c.reserve(url, "searches", `{"timeout":"1h"}`, own...)) {
		c.send(url, 401, call)
		call.headers = foreign
		c.send(url, 403, call)
		call.headers = own
		c.send(url, 200, call)
	}
	c.send(url, 200, call{route: "GET /v1/openapi.json"})
}

// The description says these things only in words.
func TestOtherMethodsAndPaths(t *testing.T) {
	t.Parallel()
	url := start(t, enforcer.Options{Policies: policies})
	want := map[string]int{"GET /v1/other": 404, "HEAD /v1/openapi.json": 200, "GET /v1/auth/searches/a/b": 200}
	for path, item := range newChecker(t, url).doc.Paths.Map() {
		for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
			route := method + " " + strings.NewReplacer("{", "", "}", "").Replace(path)
			switch {
			case strings.HasPrefix(path, "/v1/auth/"):
				want[route] = 200
			case strings.HasPrefix(path, "/v1/route/"):
				want[method+" /v1/route/httproute/shop/other?gateway=shop/public"] = 200
			case item.GetOperation(method) == nil && path != "/json":
				want[route] = 405
			}
		}
	}
	for route, status := range want {
		if got := (call{route: route}).do(t, url).status; got != status {
			t.Errorf("%s: %d, want %d", route, got, status)
		}
	}
}
