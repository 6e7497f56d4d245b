package canonical_test

import (
	"net/url"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// TestNginxServesTheSamePath has what nginx 1.22.1 reports as $uri.
func TestNginxServesTheSamePath(t *testing.T) {
	for raw, want := range map[string]string{
		"/login": "/login", "//login": "/login", "/./login": "/login", "/x/../login": "/login", "/%6cogin": "/login", "/%6Cogin/": "/login/",
		"/a%2Flogin": "/a/login", "/a%2f..%2flogin": "/login", "/x/%2e%2e/login": "/login", "/a/%2e": "/a/",
		"/.": "/", "/a/.": "/a/", "/a/b/..": "/a/", "/a/b/../": "/a/", "/a//../b": "/b", "/a//b///": "/a/b/", "/a/./././b/": "/a/b/",
		"/...": "/...", "/.well-known/x": "/.well-known/x", "/..a/b": "/..a/b", "/a/..b": "/a/..b", "/a/.b/": "/a/.b/",
		"/100%25": "/100%", "/%2541": "/%41", "/a%3Fb": "/a?b", "/a%23b": "/a#b", "/caf%C3%A9": "/café", "/a+b;x=1": "/a+b;x=1", `/a\b`: `/a\b`,
	} {
		if got, err := canonical.Path(raw); got != want || err != nil {
			t.Errorf("%s: %q, %v, want %q", raw, got, err, want)
		}
	}
}

func TestPathsThatNginxRefuses(t *testing.T) {
	for _, c := range []struct{ raw, want, err string }{
		{"/../login", "/login", ""}, // other servers serve these
		{"/a/../../b", "/b", ""},
		{"/%2e%2e/login", "/login", ""},
		{"/%zz", "/%zz", `invalid URL escape "%zz"`},
		{"/%6cogin/100%", "/login/100%", `invalid URL escape "%"`},
		{"/%4", "/%4", `invalid URL escape "%4"`},
		{"/%+1%4g", "/%+1%4g", `invalid URL escape "%+1"`},
	} {
		got, err := canonical.Path(c.raw)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%s: %q, %v, want %q, %s", c.raw, got, err, c.want, c.err)
		}
	}
}

func TestAPathWithoutARootKeepsItsForm(t *testing.T) {
	for raw, want := range map[string]string{"": "", "login": "login", "a//./b/": "a/b/", "../a": "a", "a/../..": "", "*": "*"} {
		if got, err := canonical.Path(raw); got != want || err != nil {
			t.Errorf("%q: %q, %v, want %q", raw, got, err, want)
		}
	}
}

// segments draws raw paths whose parts often mean something to a server.
var segments = rapid.SliceOf(rapid.OneOf(rapid.SampledFrom([]string{"", ".", "..", "a", "%2e", "%2E%2e", "%2F", "b%20c", "..%2f", "%25", "..."}), rapid.StringMatching(`[a-z.]{0,3}`)))

// walk resolves a decoded path as a person with a list of folders does.
func walk(decoded string) string {
	var at []string
	parts := strings.Split(decoded, "/")[1:]
	last := parts[len(parts)-1]
	for _, part := range parts {
		switch part {
		case "", ".":
		case "..":
			at = at[:max(0, len(at)-1)]
		default:
			at = append(at, part)
		}
	}
	if folder := last == "" || last == "." || last == ".."; folder && len(at) > 0 {
		at = append(at, "")
	}
	return "/" + strings.Join(at, "/")
}

func TestPathProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		raw := "/" + strings.Join(segments.Draw(t, "segments"), "/")
		got, err := canonical.Path(raw)
		decoded, decodeErr := url.PathUnescape(raw)
		if err != nil || decodeErr != nil {
			t.Fatalf("%s: %v, %v", raw, err, decodeErr)
		}
		if want := walk(decoded); got != want {
			t.Fatalf("%s: %q, want %q", raw, got, want)
		}
		if again, err := canonical.Path((&url.URL{Path: got}).EscapedPath()); again != got || err != nil {
			t.Fatalf("%s: %q, but once more %q, %v", raw, got, again, err)
		}
	})
}

func FuzzPath(f *testing.F) {
	for _, seed := range []string{"/login", "//a/%2e%2e/b/", "/%zz%", "x/../..", "/a%00\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		got, err := canonical.Path(raw)
		if strings.HasPrefix(raw, "/") && !strings.HasPrefix(got, "/") {
			t.Fatalf("%q: %q has no root", raw, got)
		}
		if strings.HasPrefix(got, "/") && got != walk(got) {
			t.Fatalf("%q: %q is not what a server looks up", raw, got)
		}
		if _, decodeErr := url.PathUnescape(raw); (err == nil) != (decodeErr == nil) || err != nil && err.Error() != decodeErr.Error() {
			t.Fatalf("%q: %v, but net/url has %v", raw, err, decodeErr)
		}
	})
}

func TestACanonicalPathCostsNoAllocation(t *testing.T) {
	for _, raw := range []string{"/", "/api/orders", "/api/orders/", "/.well-known/x"} {
		if n := testing.AllocsPerRun(100, func() { _, _ = canonical.Path(raw) }); n != 0 {
			t.Errorf("%s: %v allocations", raw, n)
		}
	}
}
