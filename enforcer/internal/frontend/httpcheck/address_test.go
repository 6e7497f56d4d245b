package httpcheck_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
)

// A Gateway that appends the path also appends the address of its connection to the client's own X-Forwarded-For.
func TestTheClientOfAnAppendedPath(t *testing.T) {
	list := httpcheck.Options{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}}
	for name, c := range map[string]struct {
		options            httpcheck.Options
		query, chain, want string
	}{
		"a public client":            {chain: "203.0.113.9", want: "203.0.113.9"},
		"a private client":           {chain: "10.1.2.3", want: "10.1.2.3"},
		"a public client forges":     {chain: "198.51.100.1,203.0.113.9", want: "203.0.113.9"},
		"a private client forges":    {chain: "198.51.100.1,10.1.2.3", want: "10.1.2.3"},
		"a client sends parameters":  {query: "?hops=2&balancers=10.0.0.0/8", chain: "198.51.100.1,10.1.2.3", want: "10.1.2.3"},
		"a balancer, with two hops":  {options: httpcheck.Options{TrustedHops: 2}, chain: "198.51.100.1,10.1.2.3,10.0.0.7", want: "10.1.2.3"},
		"a balancer, with a list":    {options: list, chain: "198.51.100.1,10.1.2.3,10.0.0.7", want: "10.1.2.3"},
		"a Gateway without the list": {want: "10.0.0.1"},
	} {
		seen, _ := ask(c.options, "GET", "/v1/auth/shop/login"+c.query, proxy, header{"Host: h", "X-Forwarded-For: " + c.chain})
		if want := "shop: GET h/login from " + c.want; seen != want {
			t.Errorf("%s: %s, want %s", name, seen, want)
		}
	}
}

// behindBalancers is the query of Caddy's file with --balancer.
const behindBalancers = "?headers=x-forwarded&hops=1&balancers=192.0.2.0/24,2001:db8::/32"

func TestTheClientBehindBalancers(t *testing.T) {
	for chain, want := range map[string]string{
		"203.0.113.9, 192.0.2.1":                               "203.0.113.9",
		"198.51.100.1, 203.0.113.9:4711, 192.0.2.1":            "203.0.113.9",
		"198.51.100.1, 10.1.2.3, 192.0.2.1":                    "10.1.2.3",
		"198.51.100.1, 3fff::5, 192.0.2.1":                     "3fff::5",
		"198.51.100.1, [3fff::5], 192.0.2.1":                   "3fff::5",
		"198.51.100.1, [3fff::5]:4711, 192.0.2.1":              "3fff::5",
		"198.51.100.1,[3fff::5]:1,[2001:db8::7]:80, 192.0.2.1": "3fff::5",
		"198.51.100.1, 203.0.113.9, ::ffff:192.0.2.1":          "203.0.113.9",
		"198.51.100.1, unknown, 192.0.2.1":                     "192.0.2.1",
		"198.51.100.1, , 192.0.2.1":                            "192.0.2.1",
		"198.51.100.1, 192.0.2.1, 203.0.113.9":                 "203.0.113.9", // it has bypassed the balancer
		", 203.0.113.9":                                        "203.0.113.9",
		"192.0.2.2, 192.0.2.1":                                 "192.0.2.2",
		"203.0.113.9" + strings.Repeat(", 192.0.2.1", 8):       "203.0.113.9",
		"203.0.113.9" + strings.Repeat(", 192.0.2.1", 9):       "192.0.2.1",
	} {
		for _, peer := range []string{proxy, globalProxy} {
			seen, _ := ask(httpcheck.Options{}, "GET", "/v1/auth/shop"+behindBalancers, peer, header{"Host: h", "X-Forwarded-Uri: /", "X-Forwarded-For: " + chain})
			if want := "shop: GET h/ from " + want; seen != want {
				t.Errorf("%q from %s: %s, want %s", chain, peer, seen, want)
			}
		}
	}
}

// Caddy's forward_auth sends the client's query with its call, unless the configured URL has a query.
func TestAClientCannotNameBalancers(t *testing.T) {
	const (
		direct   = "198.51.100.1, 203.0.113.9"
		balanced = direct + ", 192.0.2.1"
		honest   = "/login from 203.0.113.9"
		refused  = "may come from the client"
	)
	for name, c := range map[string]struct{ call, query, chain, want string }{
		"its own network":                {"?balancers=203.0.113.0/24", "?balancers=203.0.113.0/24", direct, refused},
		"the same in another spelling":   {"?b%61lancers=203.0.113.0%2F24", "?b%61lancers=203.0.113.0/24", direct, refused},
		"the same with hops":             {"?hops=1&balancers=0.0.0.0/0", "?hops=1&balancers=0.0.0.0/0", direct, refused},
		"a value that changes nothing":   {"?balancers=192.0.2.0/24", "?balancers=192.0.2.0/24", direct, honest},
		"a parameter of the application": {"?balancers=all", "?balancers=all", direct, honest},
		"a list with a mistake":          {"?balancers=0.0.0.0/0,all", "?balancers=0.0.0.0/0,all", direct, honest},
		"the proxy has its own query":    {"?hops=1", "?balancers=0.0.0.0/0", direct, honest},
		"the proxy has its own list":     {behindBalancers, "?balancers=0.0.0.0/0", balanced, honest},
		"it repeats other parameters":    {behindBalancers, "?hops=1&headers=x-forwarded", balanced, honest},
		"it repeats the proxy's list":    {behindBalancers, behindBalancers, balanced, refused},
	} {
		seen, _ := ask(httpcheck.Options{}, "GET", "/v1/auth/shop"+c.call, proxy, header{"X-Forwarded-Uri: /login" + c.query, "X-Forwarded-For: " + c.chain})
		if !strings.Contains(seen, c.want) {
			t.Errorf("%s: %s, want %s", name, seen, c.want)
		}
	}
}
