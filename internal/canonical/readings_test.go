package canonical

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/request"
)

func TestOtherPaths(t *testing.T) {
	for raw, want := range map[string][]string{
		"/login":                nil,
		"/a%20b/%3Bc":           nil, // an escaped semicolon begins no parameter
		"/a%250A":               nil,
		"/cart;jsessionid=1":    {"/cart"},
		"/;/login":              {"/login", "/"},
		"/x/..;/login":          {"/login", "/"},
		"/login;%2F..%2Fx":      {"/login"},
		"/login;/../x":          {"/login"},
		"/a;x=1/b;y=2;z/c":      {"/a/b/c", "/a"},
		"/login%0A":             {"/login", "/login%0A"},
		"/a%0ab/edit%0A":        {"/a%0Ab/edit", "/a%0Ab/edit%0A"},
		"/users/CORP%5Calice":   {"/users/CORP/alice"},
		`/x\..\login`:           {"/login"},
		"/%5clogin;x":           {"/login;x", `/\login`, "/login"},
		"/login%0A;%zz":         {"/login%0A;%zz", "/login\n", "/login", "/login%0A"},
		`named by a program\;x`: {"named by a program/;x", `named by a program\`, "named by a program/"},
	} {
		var h request.HTTP
		_, _ = (&Received{Target: raw}).Describe(&h)
		if got := OtherPaths(raw); !slices.Equal(got, want) || h.AmbiguousPath != (want != nil) {
			t.Errorf("%q has the other readings %q, and is ambiguous: %v; want %q", raw, got, h.AmbiguousPath, want)
		}
	}
}

func FuzzOtherPaths(f *testing.F) {
	for _, raw := range []string{"/login", "/;/a%0A", `/a\b;c/%5C%0A;%`, ";", "/%0a;x/\\%0a;y\\%0a"} {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, target string) {
		h := request.HTTP{AmbiguousPath: true} // from an earlier request
		_, _ = (&Received{Target: target}).Describe(&h)
		others := OtherPaths(h.RawPath)
		if len(others) > 0 && !h.AmbiguousPath || h.AmbiguousPath != isAmbiguous(h.RawPath) {
			t.Errorf("%q has the other readings %q, and is ambiguous: %v", target, others, h.AmbiguousPath)
		}
		if len(others) > 17 || slices.Contains(others, h.Path) {
			t.Errorf("%q is read as %q, and also as %q", target, h.Path, others)
		}
	})
}
