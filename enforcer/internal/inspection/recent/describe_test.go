package recent_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/request"
)

// see returns what operators see of a request.
func see(t testing.TB, req *request.Request) *inspect.Seen {
	t.Helper()
	r := recent.New(now)
	if !r.Add("http", req, answers["admitted"]) {
		t.Fatal("the first request is not kept")
	}
	return &r.List("", 1)[0]
}

func TestClientsAppearAsHashes(t *testing.T) {
	const alice = "#2bd806c9" // printf %s alice | sha256sum | cut -c1-8
	basic := func(text string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(text)) }
	for _, c := range []struct{ name, value, want string }{
		{"x-api-key", "alice", alice},
		{"x-anything", "alice", alice},
		{"x-api-key", "", ""},
		{"authorization", "Bearer abc", "#c355dce9"},
		{"authorization", basic("alice:secret"), "Basic " + alice},
		{"authorization", basic("alice:other"), "Basic " + alice},
		{"proxy-authorization", "basic alice:secret", "Basic"},
		{"cookie", "session=alice", "#483a2bfd"},
		{"User-Agent", "curl/8.5.0", "curl/8.5.0"},
		{"user-agent", strings.Repeat("x", 100), strings.Repeat("x", 64) + "…"},
		{"generic_key", "checkout", "checkout"},
		{"rule-0-match-0", "rule-0-match-0", "rule-0-match-0"},
		{"x-forwarded-for", "203.0.113.9, 10.0.0.7", "203.0.113.0/24#d861b7e9, 10.0.0.7"},
		{"masked_remote_address", "10.1.0.0/16", "10.1.0.0"},
		{"remote_address", "nonsense", "#999aaa86"},
		{"x-forwarded-uri", "/reset/0f8fad5b-d9cb-469f-a165-70867728950e?token=alice", "/reset/#c812e1ed?#7539add4"},
	} {
		seen := see(t, &request.Request{Domain: "web", Descriptors: []request.Descriptor{{Entries: []request.Entry{{Key: c.name, Value: c.value}}}}})
		if got := seen.Descriptors[0].Entries[0].Value; got != c.want {
			t.Errorf("%s: %q appears as %q, want %q", c.name, c.value, got, c.want)
		}
	}
}

func TestPathsAppearWithoutSecrets(t *testing.T) {
	for path, want := range map[string]string{
		"/":                                      "/",
		"/api/v1/orders/12345":                   "/api/v1/orders/12345",
		"/blog/10-best-shoes-of-2026":            "/blog/10-best-shoes-of-2026",
		"/shop.v1.OrderService/ListOpenOrders":   "/shop.v1.OrderService/ListOpenOrders",
		"/u/alice@example.com":                   "/u/#ff8d9819",
		"/u/a@b.example":                         "/u/#",
		"/cards/4111-1111-1111-1111":             "/cards/#",
		"/hooks/T02AB/xoxbAbCdEfGhIjKlMnOpQrSt":  "/hooks/T02AB/#",
		"/0f8fad5b-d9cb-469f-a165-70867728950e/": "/#c812e1ed/",
		"/\xff\x1b[31m":                          "/\uFFFD\x1b[31m",
	} {
		got := see(t, &request.Request{Domain: "web", HTTP: &request.HTTP{Path: path}}).Path
		if before, ok := strings.CutSuffix(want, "#"); ok && strings.HasPrefix(got, before+"#") && len(got) == len(want)+8 {
			continue // some hash
		}
		if got != want {
			t.Errorf("%q appears as %q, want %q", path, got, want)
		}
	}
}

func TestAddressesOfClientsAreShortened(t *testing.T) {
	for address, want := range map[string]string{
		"": "", "10.2.3.4": "10.2.3.4", "127.0.0.1": "127.0.0.1", "100.64.1.2": "100.64.1.2", "fd00::1": "fd00::1",
		"203.0.113.9": "203.0.113.0/24#d861b7e9", "2001:db8:1:2::3": "2001:db8:1::/48#", "invalid IP": "#",
	} {
		got := see(t, &request.Request{Domain: "web", HTTP: &request.HTTP{Source: address}}).Source.Address
		if before, ok := strings.CutSuffix(want, "#"); ok && strings.HasPrefix(got, before+"#") {
			continue // some hash
		}
		if got != want {
			t.Errorf("%q appears as %q, want %q", address, got, want)
		}
	}
}

func TestARequestAppearsAsUnderstood(t *testing.T) {
	seen := see(t, &request.Request{
		Domain: "web", Cost: 3,
		HTTP: &request.HTTP{
			Method: "POST", Path: "/login", Host: "shop.example", Source: "10.0.0.7",
			Headers: request.Values{"x-api-key": "alice"}, Query: request.Values{"page": "alice"},
		},
		Descriptors: []request.Descriptor{{Entries: []request.Entry{{Key: "user", Value: "alice"}}, HasCost: true, Cost: 2}},
	})
	text, err := json.Marshal(seen)
	if err != nil {
		t.Fatal(err)
	}
	text = text[bytes.Index(text, []byte(`"frontend"`)):] // without the time
	want := `"frontend":"http","domain":"web","method":"POST","path":"/login","host":"shop.example","query":{"page":"#2bd806c9"},` +
		`"headers":{"x-api-key":"#2bd806c9"},"source":{"address":"10.0.0.7"},"descriptors":[{"entries":[{"key":"user","value":"#2bd806c9"}],"cost":2}],"cost":3,` +
		`"knownDomain":true,"outcome":"admitted","decided":{"namespace":"shop","policy":"web","limit":"l"},"limits":[]}`
	if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// The description of every request is small, is UTF-8 and has no secret.
func FuzzDescribe(f *testing.F) {
	f.Add("/a/b", "x-api-key", "203.0.113.9", 3)
	f.Add(strings.Repeat("/\xffé", 1000), strings.Repeat("n", 1000), strings.Repeat("1,", 1000), 100)
	f.Fuzz(func(t *testing.T, path, name, source string, n int) {
		const secret = "s3cr3t-s3cr3t-s3cr3t"
		all := request.Values{"authorization": "Bearer " + secret, "cookie": secret, "x-api-key": secret}
		d := request.Descriptor{Entries: []request.Entry{{Key: "x-api-key", Value: secret}}}
		for i := range min(max(n, 0), 200) {
			all[fmt.Sprint(name, i)] = path
			d.Entries = append(d.Entries, request.Entry{Key: name, Value: path})
		}
		seen := see(t, &request.Request{
			Domain: "web", Descriptors: []request.Descriptor{d, d},
			HTTP: &request.HTTP{Method: path, Path: path + "/" + secret, Host: path, Source: source, Headers: all, Query: all},
		})
		text := fmt.Sprintf("%+v", *seen)
		if !utf8.ValidString(text) || len(text) > 12_000 || strings.Contains(text, secret) && !strings.Contains(path+name+source, secret) {
			t.Errorf("%d bytes are kept: %q", len(text), text)
		}
	})
}
