package httpcheck_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
)

const globalProxy = "[2001:db8::1]:1234"

func TestAProxyWithAGlobalAddress(t *testing.T) {
	const ignored = "/ from 2001:db8::1"
	list := httpcheck.Options{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	for name, c := range map[string]struct {
		options                httpcheck.Options
		call, uri, chain, want string
	}{
		"one hop":                       {call: "?hops=1", uri: "/login", chain: "192.0.2.6, 10.0.0.7", want: "/login from 10.0.0.7"},
		"two hops":                      {call: "?hops=2", uri: "/login", chain: "192.0.2.6, 192.0.2.7, 2001:db8::2", want: "/login from 192.0.2.7"},
		"no hops":                       {uri: "/login", chain: "192.0.2.7", want: ignored},
		"zero hops":                     {call: "?hops=0", uri: "/login", chain: "192.0.2.7", want: ignored},
		"the visitor repeats hops":      {call: "?hops=1", uri: "/login?hops=1", chain: "192.0.2.7", want: "/login from 192.0.2.7"},
		"the visitor may have set hops": {call: "?hops=2", uri: "/login?hops=2", chain: "192.0.2.6, 2001:db8::7", want: "may come from the client"},
		"an appended path":              {call: "/login?hops=2", uri: "/free", chain: "192.0.2.6, 10.0.0.7", want: "/login from 10.0.0.7"},
		"the same with --trusted-hops":  {httpcheck.Options{TrustedHops: 2}, "/login", "", "192.0.2.6, 192.0.2.7, 192.0.2.8", "/login from 192.0.2.7"},
		"a list without it":             {list, "?hops=1", "/login", "192.0.2.7", ignored},
		"a list, and an appended path":  {list, "/login", "", "192.0.2.7", "/login from 2001:db8::1"},
	} {
		seen, _ := ask(c.options, "GET", "/v1/auth/shop"+c.call, globalProxy, header{"X-Forwarded-Uri: " + c.uri, "X-Forwarded-For: " + c.chain})
		if !strings.Contains(seen, c.want) {
			t.Errorf("%s: %q, want %q", name, seen, c.want)
		}
	}
}

// This includes the files whose proxies make proxies cannot run.
func TestEachShippedCallWorksFromAGlobalAddress(t *testing.T) {
	files, _ := filepath.Glob("../../../../config/proxies/*")
	calls := regexp.MustCompile(`(path(?:_prefix)?: )?/v1/auth/(?:shop|" \.\. domain \.\. ")(\?[\w=&-]+)?`)
	found := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range calls.FindAllStringSubmatch(string(text), -1) {
			found++
			call := match[2]
			chain := "192.0.2.6, 192.0.2.7" // the visitor has forged the first
			if match[1] != "" {
				call = "/login?hops=2"
			} else if _, hops, ok := strings.Cut(call, "hops="); ok {
				chain += strings.Repeat(", 127.0.0.1", int(hops[0]-'1'))
			}
			fields := header{"X-Forwarded-Uri: /login", "X-Original-Uri: /login", "X-Forwarded-For: " + chain}
			if seen, problems := ask(httpcheck.Options{}, "GET", "/v1/auth/shop"+call, globalProxy, fields); !strings.HasSuffix(seen, "/login from 192.0.2.7") || problems != nil {
				t.Errorf("%s, %s: %s, %v", filepath.Base(file), match[0], seen, problems)
			}
		}
	}
	if found < 10 {
		t.Errorf("found only %d calls", found)
	}
}
