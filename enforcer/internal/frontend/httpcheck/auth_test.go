package httpcheck_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/request"
)

// header has the fields of a call, each as "Name: value".
type header []string

// ask sends a call, and returns the request that the limits received, or the detail of the error.
// It also returns the reported problems.
func ask(o httpcheck.Options, method, target, peer string, fields header) (seen string, problems []string) {
	d := &decider{}
	o.Decider = d
	o.Report = func(p httpcheck.Problem, proxy netip.Addr) { problems = append(problems, string(p)+" "+proxy.String()) }
	r := httptest.NewRequest(method, target, nil)
	r.RemoteAddr = peer
	r.Host = "enforcer:8080"
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		if name == "Host" {
			r.Host = value
			continue
		}
		r.Header.Add(name, value)
	}
	w := httptest.NewRecorder()
	httpcheck.New(o).ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		return fmt.Sprint(w.Code, " ", w.Body), problems
	}
	a := d.asked
	return strings.TrimSpace(fmt.Sprintf("%s: %s %s%s from %s %s", a.Domain, a.Method, a.Host, a.Path, a.Source, a.Page)), problems
}

// These are the fields that each proxy sets when the client 203.0.113.9 sends POST
// shop.example/login?page=2.
var (
	traefik = header{"X-Forwarded-Method: POST", "X-Forwarded-Host: shop.example", "X-Forwarded-Uri: /login?page=2", "X-Forwarded-For: 203.0.113.9"}
	ingress = header{"X-Original-Method: POST", "X-Original-Url: https://shop.example:443/login?page=2", "X-Forwarded-For: 203.0.113.9"}
	nginx   = header{"X-Original-Method: POST", "X-Original-Host: shop.example", "X-Original-Uri: /login?page=2", "X-Forwarded-For: 203.0.113.9"}
	mixed   = header{"X-Forwarded-Method: POST", "X-Forwarded-Host: shop.example", "X-Original-Uri: /login?page=2", "X-Forwarded-For: 203.0.113.9"}
)

const login = "shop: POST shop.example/login from 203.0.113.9 2"

// A client may add any fields. The limits receive its real request, or the call fails with 400.
func TestAClientCannotChangeItsRequest(t *testing.T) {
	clients := map[string]header{
		"none":                        {},
		"an equal X-Forwarded":        {"X-Forwarded-Method: post", "X-Forwarded-Host: SHOP.example:443", "X-Forwarded-Uri: //login?page=%32"},
		"an equal X-Original":         {"X-Original-Method: POST", "X-Original-Host: shop.example", "X-Original-Uri: /login?page=2"},
		"an equal X-Original-Url":     {"X-Original-Url: http://shop.example/login?page=2"},
		"another X-Forwarded-Uri":     {"X-Forwarded-Uri: /free?page=2"},
		"another X-Forwarded query":   {"X-Forwarded-Uri: /login?page=3"},
		"another X-Forwarded-Method":  {"X-Forwarded-Method: GET"},
		"another X-Forwarded-Host":    {"X-Forwarded-Host: free.example"},
		"another X-Original-Uri":      {"X-Original-Uri: /free?page=2"},
		"another X-Original-Url":      {"X-Original-Url: https://shop.example/free"},
		"another host in an URL":      {"X-Original-Url: https://free.example/login?page=2"},
		"another X-Original-Method":   {"X-Original-Method: GET"},
		"another X-Original-Host":     {"X-Original-Host: free.example"},
		"every field, for /free":      {"X-Forwarded-Method: GET", "X-Forwarded-Host: f", "X-Forwarded-Uri: /free", "X-Original-Method: GET", "X-Original-Host: f", "X-Original-Uri: /free", "X-Original-Url: /free"},
		"a field that does not parse": {"X-Forwarded-Uri: /%zz", "X-Original-Uri: /%zz"},
	}
	for proxyName, fields := range map[string]header{"Traefik, Caddy": traefik, "ingress-nginx": ingress, "nginx": nginx, "mixed": mixed} {
		for clientName, added := range clients {
			seen, problems := ask(httpcheck.Options{}, "GET", "/v1/auth/shop", proxy, replaced(added, fields))
			switch {
			case seen == login && len(problems) == 0:
			case clientName == "none" || strings.Contains(clientName, "equal"):
				t.Errorf("%s, client with %s: %s, %v", proxyName, clientName, seen, problems)
			case !strings.HasPrefix(seen, "400 ") || !slices.Equal(problems, []string{"headers_disagree 10.0.0.1"}):
				t.Errorf("%s, client with %s: %s, %v", proxyName, clientName, seen, problems)
			}
		}
	}
}

// Azure Application Gateway adds X-Original-Host when it replaces the host.
func TestABalancerMayAddTheOriginalHost(t *testing.T) {
	fields := append(header{"X-Original-Host: www.example"}, traefik...)
	if seen, problems := ask(httpcheck.Options{}, "GET", "/v1/auth/shop", proxy, fields); seen != login || problems != nil {
		t.Errorf("%s, %v, want %s", seen, problems, login)
	}
}

// replaced returns the fields of a client, with those that the proxy sets replaced.
func replaced(client, proxy header) header {
	own := map[string]bool{}
	for _, field := range proxy {
		name, _, _ := strings.Cut(field, ": ")
		own[name] = true
	}
	kept := slices.DeleteFunc(slices.Clone(client), func(field string) bool {
		name, _, _ := strings.Cut(field, ": ")
		return own[name]
	})
	return append(kept, proxy...)
}

func TestOneFamilyOfHeaders(t *testing.T) {
	free := header{"X-Forwarded-Method: GET", "X-Forwarded-Host: f", "X-Forwarded-Uri: /free", "X-Original-Method: GET", "X-Original-Host: f", "X-Original-Uri: /free"}
	for _, c := range []struct {
		name, query string
		option      httpcheck.Headers
		proxy       header
		want        string
	}{
		{"an option", "", httpcheck.XForwarded, traefik, login},
		{"an option", "", httpcheck.XOriginal, nginx, login},
		{"a setting of the call", "?headers=x-forwarded", "", traefik, login},
		{"a setting of the call", "?headers=x-original&deny=403", "", nginx, login},
		{"the call's setting wins", "?headers=x-original", httpcheck.XForwarded, nginx, login},
		{"the other parts are those of the call", "", httpcheck.XOriginal, header{"X-Forwarded-For: 203.0.113.9", "X-Original-Uri: /x"}, "shop: GET f/x from 203.0.113.9"},
	} {
		fields := replaced(free, c.proxy)
		if c.name == "the other parts are those of the call" {
			fields = append(c.proxy, "Host: F:80", "X-Forwarded-Method: PUT", "X-Forwarded-Uri: /free")
		}
		if seen, problems := ask(httpcheck.Options{Headers: c.option}, "GET", "/v1/auth/shop"+c.query, proxy, fields); seen != c.want || problems != nil {
			t.Errorf("%s, %s%s: %s, %v, want %s", c.name, c.option, c.query, seen, problems, c.want)
		}
	}
}

func TestTrustedHops(t *testing.T) {
	for _, c := range []struct {
		hops   int
		query  string
		fields header
		want   string
	}{
		{0, "", header{"X-Forwarded-For: 198.51.100.1, 10.9.9.9"}, "198.51.100.1"}, // 10.9.9.9 could be a client that sent the first address
		{1, "", header{"X-Forwarded-For: 198.51.100.1, 10.9.9.9"}, "10.9.9.9"},
		{2, "", header{"X-Forwarded-For: 198.51.100.1, 203.0.113.9, 192.0.2.1"}, "203.0.113.9"},
		{2, "", header{"X-Forwarded-For: 198.51.100.1, 203.0.113.9", "X-Forwarded-For: 192.0.2.1"}, "203.0.113.9"},
		{3, "", header{"X-Forwarded-For: 203.0.113.9:50001, 192.0.2.1"}, "203.0.113.9"},
		{2, "", header{"X-Forwarded-For: 198.51.100.1, unknown, 192.0.2.1"}, "192.0.2.1"},
		{2, "", nil, "10.0.0.1"},
		{2, "?hops=1", header{"X-Forwarded-For: 198.51.100.1, 10.9.9.9"}, "10.9.9.9"},
		{1, "?hops=0", header{"X-Forwarded-For: 198.51.100.1, 10.9.9.9"}, "198.51.100.1"},
	} {
		fields := append(header{"Host: h", "X-Forwarded-Uri: /"}, c.fields...)
		seen, _ := ask(httpcheck.Options{TrustedHops: c.hops}, "GET", "/v1/auth/shop"+c.query, proxy, fields)
		if want := "shop: GET h/ from " + c.want; seen != want {
			t.Errorf("%d hops%s, %q: %s, want %s", c.hops, c.query, c.fields, seen, want)
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	for query, want := range map[string]string{
		"headers=forwarded":        "headers=forwarded: use x-forwarded or x-original, or leave it out for both",
		"hops=-1":                  "hops=-1: write the number of proxies between clients and the enforcer, such as 1",
		"balancers=::/1,10.0.0.1":  `balancers has \"10.0.0.1\": write networks`,
		"deny=403&hops=one&hops=1": "hops=one: write the number",
	} {
		if seen, _ := ask(httpcheck.Options{}, "GET", "/v1/auth/shop?"+query, proxy, traefik); !strings.HasPrefix(seen, "400 ") || !strings.Contains(seen, want) {
			t.Errorf("%s: %s, want 400 with %s", query, seen, want)
		}
	}
}

// Caddy forwards the client's query with its call, unless the configured URL has a query.
func TestAClientCannotChangeTheSettings(t *testing.T) {
	const doubtful = "headers, hops or balancers in the query of this call may come from the client"
	for _, c := range []struct {
		query  string
		fields header
		want   string
	}{
		{"?deny=everything&headers=all&hops=many", nil, "shop: GET shop.example/login from 203.0.113.9"},
		{"?hops=3", nil, "shop: GET shop.example/login from 203.0.113.9"},
		{"?headers=x-forwarded", nil, "shop: GET shop.example/login from 203.0.113.9"},
		{"?headers=x-original", nil, doubtful},
		{"?headers=x-original", header{"X-Original-Uri: /free"}, doubtful},
		{"?hops=3", header{"X-Forwarded-For: 198.51.100.1, 203.0.113.9, 10.2.2.2"}, doubtful},
	} {
		fields := append(header{"X-Forwarded-Method: GET", "X-Forwarded-Host: shop.example", "X-Forwarded-Uri: /login" + c.query}, c.fields...)
		if !strings.Contains(strings.Join(c.fields, ""), "X-Forwarded-For") {
			fields = append(fields, "X-Forwarded-For: 203.0.113.9")
		}
		if seen, _ := ask(httpcheck.Options{}, "GET", "/v1/auth/shop"+c.query, proxy, fields); !strings.Contains(seen, c.want) {
			t.Errorf("%s, %q: %s, want %s", c.query, c.fields, seen, c.want)
		}
	}
}

// Envoy and Istio append the client's path and query to the path of the call.
func TestThePathOfTheCall(t *testing.T) {
	fields := header{"Host: Shop.example:443", "X-Forwarded-For: 203.0.113.9", "X-Forwarded-Uri: /free", "X-Original-Uri: /other", "X-Forwarded-Method: GET"}
	for target, want := range map[string]string{
		"/v1/auth/shop/login?page=2":                           login,
		"/v1/auth/shop//login?page=2":                          login,
		"/v1/auth/shop/./x/../%6cogin?page=2":                  login,
		"/v1/auth/shop/login?page=2&headers=x-original&hops=9": login,
		"/v1/auth/shop/login?page=2&deny=401&headers=&hops=no": login,
		"/v1/auth/shop/":                                       "shop: POST shop.example/ from 203.0.113.9",
		"/v1/auth/team%2Fshop/a%2Fb|c":                         "team/shop: POST shop.example/a/b|c from 203.0.113.9",
		"/v1/auth/shop/v1/auth/free/a%20":                      "shop: POST shop.example/v1/auth/free/a  from 203.0.113.9",
	} {
		if seen, problems := ask(httpcheck.Options{}, "POST", target, proxy, fields); seen != want || problems != nil {
			t.Errorf("%s: %s, %v, want %s", target, seen, problems, want)
		}
	}
}

// lister lists all headers and parameters of a request.
type lister struct{ headers, query map[string]string }

func (l *lister) Decide(req *request.Request, _ *request.Answer) {
	l.headers = maps.Collect(req.HTTP.Headers.(request.Lister).All())
	l.query = maps.Collect(req.HTTP.Query.(request.Lister).All())
}

func TestHeadersAndParametersAreListed(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/v1/auth/shop/x?page=2&page=3&%7A=%20", nil)
	r.Header = http.Header{"X-Api-Key": {"alice", "bob"}, "Accept": {"*/*"}}
	l := &lister{}
	httpcheck.New(httpcheck.Options{Decider: l}).ServeHTTP(httptest.NewRecorder(), r)
	want := &lister{map[string]string{"x-api-key": "alice", "accept": "*/*"}, map[string]string{"page": "2", "z": " "}}
	if diff := cmp.Diff(want, l, cmp.AllowUnexported(lister{})); diff != "" {
		t.Errorf("listed (-want +got):\n%s", diff)
	}
}

func TestADenialOfAnAppendedPathIsAlways429(t *testing.T) {
	d := &decider{answer: answerOf(denied)}
	if w := call(d, http.MethodGet, "/v1/auth/shop/login?deny=403", proxy, "", nil); w.Code != http.StatusTooManyRequests {
		t.Errorf("status %d, want 429", w.Code)
	}
}

func TestDomainsInURLs(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/auth/a%2Fb": "a/b", "/v1/auth/a%2fb%20c": "a/b c", "/v1/check/a%2Fb": "a/b", "/v1/check/shop": "shop",
		"/v1/auth/": "", "/v1/auth//x": "", "/v1/check/": "", "/v1/check/shop/x": "", "/v1/check/shop/": "", "//v1/auth/shop": "", "/v1/other/shop": "", "/v1/auth": "",
	} {
		d := &decider{}
		w := call(d, http.MethodPost, target, proxy, "", nil)
		if want == "" && w.Code != http.StatusNotFound || want != "" && w.Code != http.StatusOK || d.asked.Domain != want {
			t.Errorf("%s: status %d, domain %q, want %q", target, w.Code, d.asked.Domain, want)
		}
	}
}

func TestProblemsAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		peer, target string
		fields       header
		want         []string
	}{
		"a whole report":              {proxy, "/v1/auth/shop", traefik, nil},
		"no path":                     {proxy, "/v1/auth/shop", header{"X-Forwarded-For: 203.0.113.9"}, []string{"no_path 10.0.0.1"}},
		"no client":                   {proxy, "/v1/auth/shop", header{"X-Forwarded-Uri: /"}, []string{"no_client 10.0.0.1"}},
		"nothing":                     {proxy, "/v1/auth/shop", nil, []string{"no_path 10.0.0.1", "no_client 10.0.0.1"}},
		"an appended path":            {proxy, "/v1/auth/shop/login", nil, nil},
		"the path in another family":  {proxy, "/v1/auth/shop?headers=x-original", traefik, []string{"no_path 10.0.0.1"}},
		"an untrusted proxy":          {stranger, "/v1/auth/shop", header{"X-Original-Url: /x"}, []string{"untrusted_proxy 203.0.113.9"}},
		"a global Envoy":              {stranger, "/v1/auth/shop/login", header{"X-Forwarded-For: 198.51.100.1"}, nil},
		"a client that asks directly": {stranger, "/v1/auth/shop", header{"X-Forwarded-Proto: https"}, nil},
		"a link-local proxy":          {"[fe80::1%eth0]:80", "/v1/auth/shop", traefik, nil},
	} {
		if _, got := ask(httpcheck.Options{}, "GET", c.target, c.peer, c.fields); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
