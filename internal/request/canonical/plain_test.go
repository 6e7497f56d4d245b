package canonical

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

var usual = Received{Method: "GET", Host: "shop.example:8080", Target: "/a/b.css?to=//c%20d", Client: "203.0.113.9:4711"}

func TestTheUsualRequestIsPlain(t *testing.T) {
	_, plain := usual.describePlain(&request.HTTP{})
	if _, ipv4 := plainIPv4(usual.Client); !plain || !ipv4 {
		t.Errorf("the request is plain: %v, and its client: %v", plain, ipv4)
	}
}

// A difference between the two ways would let a client avoid a limit by its spelling.
func FuzzPlainEqualsAny(f *testing.F) {
	for _, method := range []string{"", "GET", "get", "GÉt", "\xff"} {
		f.Add(method, usual.Host, usual.Target, usual.Client)
	}
	for _, host := range []string{"", "Shop", "shop.", "shop.:80", ":80", "shop:", "É", "[::1]:80", "[a]", "0::1", "a:b:c"} {
		f.Add(usual.Method, host, usual.Target, usual.Client)
	}
	for _, target := range []string{"", "*", "/", "/?", "/a/", "//a", "/a/..", "/./a", "/%61", "/%", "/a#b", "/a?b#c", "/a?b?c", "http://b/c"} {
		f.Add(usual.Method, "", target, usual.Client)
	}
	for _, client := range []string{
		"", "ann:1", "0.0.0.0", "255.255.255.255:", "1.2.3.256:1", "1.2.03.4:1", "1.2.3:1", "1.2.3.:1", "1..2.3:1",
		"1.2.3.4.5:1", "1.2.3.4:1:2", "1.2.3.4:x", " 1.2.3.4", "[::ffff:1.2.3.4]:1",
	} {
		f.Add(usual.Method, usual.Host, usual.Target, client)
	}
	f.Fuzz(func(t *testing.T, method, host, target, client string) {
		r := Received{Method: method, Host: host, Target: target, Client: client}
		var got, want request.HTTP
		query, plain := r.describePlain(&got)
		wantQuery, err := r.describeAny(&want)
		if plain && (got != want || query != wantQuery || err != nil) {
			t.Errorf("%q: %+v with the query %q, want %+v with %q and the error %v", r, got, query, want, wantQuery, err)
		}
	})
}
