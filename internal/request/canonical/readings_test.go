package canonical

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

func describe(target string) (h request.HTTP) {
	h.AmbiguousPath = true // from an earlier request
	_, _ = (&Received{Target: target}).Describe(&h)
	return h
}

func TestOrdinaryPathsHaveOneReading(t *testing.T) {
	for _, raw := range []string{
		"/login", "/a%20b/%3Bc", "/a%250A", "/projects/a%2Fb", "/api//users", "/users/a@b.example", "/r/https://site/@a", "/a%20<b>", "/.well-known/x", "/a/./b", "/v1..v2", "/caf%C3%A9", "/café",
	} {
		if got := OtherPaths(raw); len(got) > 0 || describe(raw).AmbiguousPath {
			t.Errorf("%q is ambiguous, with the other readings %q", raw, got)
		}
	}
}

func TestOtherPaths(t *testing.T) {
	for raw, want := range map[string][]string{
		"/cart;jsessionid=1":    {"/cart"},
		"/;/login":              {"/login", "/"},
		"/a;x=1/b;y=2;z/c":      {"/a/b/c", "/a"},
		"/login%0A":             {"/login", "/login%0A"},
		"/a%0ab/edit%0A":        {"/a%0Ab/edit", "/a%0Ab/edit%0A"},
		"/users/CORP%5Calice":   {"/users/CORP/alice"},
		"/%5clogin;x":           {"/login;x", `/\login`, "/login"},
		"/login%0A;%zz":         {"/login%0A;%zz", "/login\n", "/login", "/login%0A"},
		"/files/../x":           {"/files/../x"},
		"/%6;ey;x":              {"/%6", "/key"},
		"//api/users":           {"/users"},
		"/caf%E9":               {"/caf"},
		`named by a program\;x`: {"named by a program/;x", `named by a program\`, "named by a program/"},
	} {
		if got := OtherPaths(raw); !slices.Equal(got, want) || !describe(raw).AmbiguousPath {
			t.Errorf("%q has the other readings %q, want %q", raw, got, want)
		}
	}
}

// Each spelling has reached a handler of the server.
func TestTheReadingsOfRealServers(t *testing.T) {
	for server, spellings := range map[string][]string{
		"Tomcat":     {"/api/;/login", "/api/x/..;/login", "/api/login;%2F..%2Fx"},
		"Fastify 4":  {"/api/login;/../x"},
		"Sinatra":    {`/api/x\..\login`, "/api%5Clogin"},
		"Hono":       {"/api/x%2Fy/../login", "/api//../login", "/api/%2F/../login", "/api//%2e%2E/login", `/api\\..\login`},
		"Jetty 9":    {"/api;%2Fx//../login", "/api/%u006cogin", "/api%u002flogin", "/api/%6<ogin", "/api/%u006<ogin", "/api/log%6@n", "/api/log%6`n;x"},
		"Express":    {"//u@x/api/login#", `/\u@x/api/login#`, `/api\u@x/login#`, "/api//u@x:1/login#", `/api///:u@x\login?#`},
		"Node's URL": {"//x/api/login", "///x:1/api/login", `/\x/api/login`, `//x\api/login`, "//x/y/../api/login"},
		"PHP":        {"//x/api/login", `//x\y/api/login`},
		"Bottle":     {"/api/login%ff", "/api/log%ffin", "/api/%85login", "/api/login\xff"},
	} {
		for _, target := range spellings {
			if h := describe(target); !h.AmbiguousPath || !slices.Contains(OtherPaths(h.RawPath), "/api/login") {
				t.Errorf("%s routes %q to /api/login, but its readings are %q", server, target, OtherPaths(h.RawPath))
			}
		}
	}
}

func FuzzOtherPaths(f *testing.F) {
	for _, raw := range []string{"/login", "//u@x/%ff/%u002e./%2F../..", "./.", "/a..b/./c", "/;/a%0A", `/a\b;c/%5C%0A;%`, ";", "/%0a;x/\\%0a;y\\%0a"} {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, target string) {
		h := describe(target)
		others := OtherPaths(h.RawPath)
		if len(others) > 0 && !h.AmbiguousPath {
			t.Errorf("%q has the other readings %q, and is ambiguous: %v", target, others, h.AmbiguousPath)
		}
		if slices.Contains(others, h.Path) {
			t.Errorf("%q is read as %q, and also as %q", target, h.Path, others)
		}
	})
}
