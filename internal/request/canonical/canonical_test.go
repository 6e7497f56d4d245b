package canonical_test

import (
	"net/netip"
	"net/url"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

func TestOneRequestHasOneDescription(t *testing.T) {
	want := request.HTTP{Method: "POST", Host: "shop.example", Path: "/login", Source: "203.0.113.9"}
	for _, r := range []canonical.Received{
		{Method: "POST", Host: "shop.example", Target: "/login", Client: "203.0.113.9"},
		{Method: "post", Host: "Shop.example:8443", Target: "//login?x=1", Client: "203.0.113.9:50001"},
		{Method: "Post", Host: "shop.example.", Target: "/%6cogin#top", Client: "::ffff:203.0.113.9"},
		{Method: "POST", Target: "https://user@shop.example:8443/./login?x=1", Client: "[::ffff:203.0.113.9]:50001"},
		{Method: "POST", Host: "shop.example", Target: "http://other.example/login", Client: " 203.0.113.9"},
	} {
		var got request.HTTP
		if _, err := r.Describe(&got); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
		got.RawPath = ""
		got.AmbiguousPath = false // like RawPath, it describes the spelling
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", r, diff)
		}
	}
}

func TestTargets(t *testing.T) {
	for target, want := range map[string]struct{ path, raw, query string }{
		"":                         {"", "", ""},
		"*":                        {"*", "*", ""},
		"/a%20b?x=1?y#z":           {"/a b", "/a%20b", "x=1?y#z"},
		"/a#?x=1":                  {"/a", "/a", "#&x=1"},
		"?x=1":                     {"/", "/", "x=1"}, // nginx's $request_uri of the next but one
		"http://shop.example":      {"/", "/", ""},
		"http://shop.example?x=1":  {"/", "/", "x=1"},
		"login?next=http://a/b":    {"login", "login", "next=http://a/b"},
		"/redirect/http://a//b":    {"/redirect/http:/a/b", "/redirect/http://a//b", ""},
		"https://[::1]:80/a//b?/?": {"/a/b", "/a//b", "/?"},
	} {
		var got request.HTTP
		r := canonical.Received{Target: target}
		query, err := r.Describe(&got)
		if got.Path != want.path || got.RawPath != want.raw || string(query) != want.query || err != nil {
			t.Errorf("%q: path %q, raw %q, query %q, %v, want %q", target, got.Path, got.RawPath, query, err, want)
		}
	}
}

func TestHostsAndClients(t *testing.T) {
	for text, want := range map[string]struct{ host, client string }{
		"":                      {"", ""},
		"Alice":                 {"alice", "Alice"}, // an application's own name for its client
		"10.0.0.1":              {"10.0.0.1", "10.0.0.1"},
		"10.0.0.1:80":           {"10.0.0.1", "10.0.0.1"},
		"[2001:DB8:0::1]:443":   {"2001:db8::1", "2001:db8::1"},
		"2001:db8::1":           {"2001:db8::1", "2001:db8::1"},
		"2001:db8:0:0:0:0:0:01": {"2001:db8::1", "2001:db8::1"},
		"[fe80::1%eth0]":        {"fe80::1", "fe80::1"},
		"::ffff:10.0.0.1":       {"10.0.0.1", "10.0.0.1"},
	} {
		var got request.HTTP
		r := canonical.Received{Host: text, Client: text}
		if _, err := r.Describe(&got); err != nil || got.Host != want.host || got.Source != want.client {
			t.Errorf("%q: host %q, client %q, %v, want %q", text, got.Host, got.Source, err, want)
		}
	}
}

// Every notation of an address has the same description, and the description is one.
func FuzzAddress(f *testing.F) {
	for _, seed := range []string{"203.0.113.9:1", "[::ffff:1.2.3.4%x]:1", "::", "a:b:c", "[", "]"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		addr, ok := canonical.Address(text)
		if !ok {
			return
		}
		var got request.HTTP
		r := canonical.Received{Client: text}
		_, _ = r.Describe(&got)
		if got.Source != addr.String() {
			t.Fatalf("%q: %q, want %s", text, got.Source, addr)
		}
		if parsed, err := netip.ParseAddr(got.Source); err != nil || parsed != addr || addr.Is4In6() || addr.Zone() != "" {
			t.Fatalf("%q: %q is no canonical address", text, got.Source)
		}
	})
}

func TestQueryFindsWhatNetURLFinds(t *testing.T) {
	parameter := rapid.SampledFrom([]string{"a=1", "a=2", "a", "=", "", "%61=3", "a=%zz", "a=b+c%20", "a;b=1", "b=4", "%=1", "a==", "a=;"})
	rapid.Check(t, func(t *rapid.T) {
		raw := ""
		for _, p := range rapid.SliceOf(parameter).Draw(t, "parameters") {
			raw += p + "&"
		}
		all, _ := url.ParseQuery(raw)
		for _, name := range []string{"a", "b", "", "c"} {
			if got, want := canonical.Query(raw).Get(name), all.Get(name); got != want {
				t.Fatalf("%s of %s: %q, want %q", name, raw, got, want)
			}
		}
	})
}

func TestManyParametersHideNone(t *testing.T) {
	raw := make([]byte, 20_000)
	for i := range raw {
		raw[i] = '&'
	}
	if got := canonical.Query(string(raw) + "action=login").Get("action"); got != "login" {
		t.Errorf("after 20,000 empty parameters: %q", got)
	}
}

func TestACanonicalRequestCostsNoAllocation(t *testing.T) {
	r := canonical.Received{Method: "GET", Host: "shop.example", Target: "/api/orders?page=2", Client: "203.0.113.9"}
	var h request.HTTP
	if n := testing.AllocsPerRun(100, func() {
		if query, err := r.Describe(&h); err != nil || query.Get("page") != "2" {
			t.Error(query, err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestATranslatedClientHasItsOwnAddress(t *testing.T) {
	for sent, want := range map[string]string{
		"64:ff9b::cb00:7109": "203.0.113.9", "[64:ff9b::203.0.113.9]:443": "203.0.113.9", "64:ff9b:1::cb00:7109": "64:ff9b:1::cb00:7109",
		"64:ff9b::10.0.0.1": "64:ff9b::a00:1", "64:ff9b::127.0.0.1": "64:ff9b::7f00:1",
	} {
		if got, _ := canonical.Address(sent); got.String() != want {
			t.Errorf("%s is %s, want %s", sent, got, want)
		}
	}
}
