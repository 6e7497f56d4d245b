package httpcheck_test

import (
	"net/netip"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/httpcheck"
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
