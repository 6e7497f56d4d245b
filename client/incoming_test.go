package client_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// get returns a request with an API key, and with more headers as pairs of name and value.
func get(target, key string, more ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, target, nil)
	r.Header.Set("X-Api-Key", key)
	for pair := range slices.Chunk(more, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	return r
}

// serve passes a request to the domain api. If the application runs, the status is 204.
func serve(c *client.Client, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	c.Handler("api", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })).ServeHTTP(w, r)
	return w
}

// served returns how many of n requests reach the application.
func served(c *client.Client, n int, request func(i int) *http.Request) (count int) {
	for i := range n {
		if serve(c, request(i)).Code == http.StatusNoContent {
			count++
		}
	}
	return count
}

func wantStatus(t *testing.T, what string, c *client.Client, r *http.Request, want int) {
	t.Helper()
	if w := serve(c, r); w.Code != want {
		t.Errorf("%s: status %d %s, want %d", what, w.Code, w.Body, want)
	}
}

// intercept passes the same request to the interceptor, as a gRPC call.
func intercept(c *client.Client, r *http.Request) codes.Code {
	md := metadata.Pairs(":authority", r.Host)
	for name, values := range r.Header {
		md.Append(name, values...)
	}
	ctx := peer.NewContext(metadata.NewIncomingContext(r.Context(), md), &peer.Peer{Addr: tcpAddr(r.RemoteAddr)})
	_, err := c.UnaryServerInterceptor("api")(ctx, nil, &grpc.UnaryServerInfo{FullMethod: r.URL.Path}, func(context.Context, any) (any, error) { return "", nil })
	return status.Code(err)
}

func tcpAddr(text string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(text)) }

func withManyHeaders(r *http.Request) *http.Request {
	for i := range 2000 {
		r.Header.Set(fmt.Sprint("H", i), "1")
	}
	return r
}

func TestALargeRequestCannotBypassLimits(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		l := linkTo(e)
		long := strings.Repeat("x", 70_000)
		c := connect(t, client.Options{Enforcer: l})
		if n := served(c, 12, func(int) *http.Request { return withManyHeaders(get("/", "alice", "Cookie", long)) }); n != 10 {
			t.Errorf("%d requests with large headers that no limit reads are served, want 10", n)
		}
		if sent := slices.Sorted(maps.Keys(l.lastCheck.Load().GetHeaders())); !slices.Equal(sent, []string{"host", "x-api-key"}) {
			t.Errorf("the pool gets the headers %v", sent)
		}
		wantStatus(t, "a long key", c, get("/", long), http.StatusRequestHeaderFieldsTooLarge)
		wantStatus(t, "a long URL", c, get("/"+long, "bob"), http.StatusRequestHeaderFieldsTooLarge)
		if code := intercept(c, get("/", long)); code != codes.InvalidArgument {
			t.Errorf("a call with a long key gets %v", code)
		}
	})
}

func TestANewPolicyGetsTheHeadersThatItReads(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		before := start(t)
		after := startWith(t, enforcer.Options{}, strings.ReplaceAll(policies, "x-api-key", "x-tenant"))
		for name, r := range map[string]*http.Request{
			"few headers":  get("/", "a", "X-Tenant", "banned"),
			"many headers": withManyHeaders(get("/", "b", "X-Tenant", "banned")),
		} {
			l := linkTo(before)
			limits := connect(t, client.Options{Enforcer: l})
			wantStatus(t, name+", before", limits, r, http.StatusNoContent)
			wantStatus(t, name+", before", limits, r, http.StatusNoContent)
			l.enforcer.Store(after)
			wantStatus(t, name+", after", limits, r, http.StatusTooManyRequests)
		}
	})
}

// The requests of the first batches all ask for the description, which a call has only once.
func TestSimultaneousFirstRequests(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Target: e.Addresses().RLS})
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				for range 2 {
					wantStatus(t, "a banned client", c, get("/", "banned"), http.StatusTooManyRequests)
				}
			})
		}
		all.Wait()
	})
}

func TestDuplicateHeaders(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		l := linkTo(e)
		c := connect(t, client.Options{Enforcer: l})
		respelled := get("/", "random")
		respelled.Header["x-api-key"] = []string{"banned"}
		for _, pool := range []string{"current", "down"} {
			l.down.Store(pool == "down")
			two := get("/", "random", "X-Api-Key", "banned")
			if w := serve(c, two); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "x-api-key has different values") {
				t.Errorf("%s: two keys get %d %s", pool, w.Code, w.Body)
			}
			if code := intercept(c, two); code != codes.InvalidArgument {
				t.Errorf("%s: a call with two keys gets %v", pool, code)
			}
			wantStatus(t, pool+": two spellings", c, respelled, http.StatusBadRequest)
			wantStatus(t, pool+": underscores", c, get("/", "random", "X_Api_Key", "carol"), http.StatusBadRequest)
			wantStatus(t, pool+": underscores twice", c, get("/", "random", "X_Api_Key", "random", "X_Api_Key", "carol"), http.StatusBadRequest)
			wantStatus(t, pool+": harmless underscores", c, get("/", "carol", "X_Api_Key", "carol", "X_Api_Kez", "other"), http.StatusNoContent)
			wantStatus(t, pool+": equal values, and an unread header", c, get("/", "ann", "X-Api-Key", "ann", "X-Tag", "a", "X-Tag", "b"), http.StatusNoContent)
		}
	})
}

func TestTheApplicationDoesNotRunWithoutADecision(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Enforcer: e})
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		wantStatus(t, "the context has ended", c, get("/", "ann").WithContext(ended), http.StatusServiceUnavailable)
		if code := intercept(c, get("/", "ann").WithContext(ended)); code != codes.Canceled {
			t.Errorf("a call whose context has ended gets %v", code)
		}
		w := httptest.NewRecorder()
		c.Handler(strings.Repeat("x", 1000), http.NotFoundHandler()).ServeHTTP(w, get("/", "ann"))
		if w.Code != http.StatusBadRequest {
			t.Errorf("an invalid request gets %d", w.Code)
		}
		if w := serve(c, get("/", "banned", "Content-Type", "application/grpc+proto")); w.Code != http.StatusOK || w.Header().Get("Grpc-Status") != "8" {
			t.Errorf("a denied gRPC caller gets %d %v", w.Code, w.Header())
		}
	})
}

func TestLimitsReadTheHostAsAHeader(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Enforcer: e})
		r := get("http://small.example/", "ann")
		first := intercept(c, r)
		second := serve(c, r).Code
		if first != codes.OK || second != http.StatusTooManyRequests {
			t.Errorf("with a limit of 1, a call gets %v and then a request %d", first, second)
		}
	})
}

func TestTrustedHops(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		const proxy = "192.0.2.1:1234"
		for _, c := range []struct {
			hops         int
			forwardedFor []string
			want         string
		}{
			{0, []string{"203.0.113.1"}, proxy},
			{1, nil, proxy},
			{1, []string{"203.0.113.1, 203.0.113.2"}, "203.0.113.2"},
			{2, []string{"forged, 203.0.113.1", "203.0.113.2"}, "203.0.113.1"},
			{2, []string{"[2001:db8::1]:80,203.0.113.2:80"}, "[2001:db8::1]:80"},
			{3, []string{"203.0.113.1, 203.0.113.2"}, "203.0.113.1"},
			{2, []string{"unknown, 203.0.113.2"}, "203.0.113.2"},
			{1, []string{"203.0.113.1, unknown"}, proxy},
		} {
			l := linkTo(e)
			r := get("/", "staff")
			r.RemoteAddr = proxy
			r.Header["X-Forwarded-For"] = c.forwardedFor
			limits := connect(t, client.Options{Enforcer: l, TrustedHops: c.hops})
			serve(limits, r)
			ofHandler := l.lastCheck.Swap(nil).GetSourceAddress()
			intercept(limits, r)
			if ofCall := l.lastCheck.Load().GetSourceAddress(); ofHandler != c.want || ofCall != c.want {
				t.Errorf("%+v: Handler sends %q, and the interceptor %q", c, ofHandler, ofCall)
			}
		}
	})
}
