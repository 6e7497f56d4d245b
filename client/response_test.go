package client_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

const responsePolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: chat, namespace: shop}
spec:
  domain: chat
  limits:
  - name: failures
    key: [request.path]
    rate: &daily {requests: 1000, per: 24h}
    algorithm: SlidingWindow
    cost: "response.status == 401 || response.trailers['grpc-status'] == '16' ? 1 : 0"
  - name: output
    key: [request.path]
    rate: *daily
    algorithm: SlidingWindow
    cost: "response.headers['x-cache'] == 'hit' ? 0 : usage.output * (request.path == '/large' ? 10 : 1)"
  - {name: plain, key: [request.path], rate: *daily, algorithm: SlidingWindow}
`

func startForResponses(t *testing.T) client.Options {
	t.Helper()
	e := startWith(t, enforcer.Options{}, responsePolicies)
	return client.Options{Target: e.Addresses().RLS}
}

// awaitUsed waits until a path has no open hold, and compares its usage.
func awaitUsed(t *testing.T, c *client.Client, path string, want ...int64) {
	t.Helper()
	var used []int64
	enforcertest.Soon(t, "the settlement of "+path, func() error {
		balances, err := c.Balance(t.Context(), client.Request{Domain: "chat", Path: path})
		held := int64(0)
		used = nil
		for _, b := range balances {
			used = append(used, b.Used)
			held += b.Held
		}
		if held != 0 {
			return fmt.Errorf("%d tokens are held", held)
		}
		return err
	})
	if !slices.Equal(used, want) {
		t.Errorf("%s has used %v, want %v", path, used, want)
	}
}

func TestHandlerReportsTheResponse(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		options := startForResponses(t)
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		app := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/wrong":
				w.WriteHeader(http.StatusEarlyHints)
				w.WriteHeader(http.StatusUnauthorized)
			case "/cached":
				w.Header().Set("X-Cache", "hit")
				fallthrough
			case "/large":
				w.(http.Flusher).Flush()
				client.ReportUsage(r.Context(), client.Usage{Output: 7})
			case "/left":
				leave()
			}
		})
		for _, path := range []string{"/wrong", "/cached", "/large", "/left"} {
			c := connect(t, options)
			c.Handler("chat", app).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, path, nil))
			// Close waits for the settlement. A balance can show it before the next estimate includes it.
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
			want := map[string][]int64{"/wrong": {1, 0, 1}, "/cached": {0, 0, 1}, "/large": {0, 70, 1}, "/left": {1, 70, 1}}
			awaitUsed(t, connect(t, options), path, want[path]...)
		}
	})
}

func TestInterceptorsReportTheResponse(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		c := connect(t, startForResponses(t))
		for _, code := range []codes.Code{codes.OK, codes.Unauthenticated} {
			method := fmt.Sprint("/", code)
			serve := func(ctx context.Context) error {
				client.ReportUsage(ctx, client.Usage{Output: 7})
				return status.Error(code, "")
			}
			_, _ = c.UnaryServerInterceptor("chat")(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: method},
				func(ctx context.Context, _ any) (any, error) { return "", serve(ctx) })
			_ = c.StreamServerInterceptor("chat")(nil, serverStream{ctx: t.Context()}, &grpc.StreamServerInfo{FullMethod: method},
				func(_ any, s grpc.ServerStream) error { return serve(s.Context()) })
			awaitUsed(t, c, method, map[codes.Code]int64{codes.Unauthenticated: 2}[code], 14, 2)
		}
	})
}

func TestAReservationHoldsThePriceOfItsUsage(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		c := connect(t, startForResponses(t))
		r := client.Request{Domain: "chat", Path: "/large", Usage: &client.Usage{Output: 30}}
		hold, err := c.Reserve(t.Context(), r, 100)
		if err != nil {
			t.Fatal(err)
		}
		hold.Release()
		awaitUsed(t, c, "/large", 1, 300, 100)
		r.Usage.Output = -1
		if _, err := c.Reserve(t.Context(), r, 100); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a negative usage gets %v", err)
		}
	})
}

func TestSettleItemized(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		c := connect(t, startForResponses(t))
		hold, err := c.Reserve(t.Context(), client.Request{Domain: "chat", Path: "/large"}, 100)
		if err != nil {
			t.Fatal(err)
		}
		s := client.Settlement{Costs: map[string]int64{"plain": 5}, Response: &client.Response{Status: 200}, Usage: &client.Usage{Output: 3}}
		if err := hold.SettleItemized(t.Context(), s); status.Code(err) != codes.InvalidArgument {
			t.Errorf("an unknown name gets %v", err)
		}
		s.Costs = map[string]int64{"chat/plain": 5}
		if err := hold.SettleItemized(t.Context(), s); err != nil {
			t.Error(err)
		}
		awaitUsed(t, c, "/large", 0, 30, 5)
	})
}

func TestAnItemizedSettlementHasOneHold(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		_, err := e.Settle(t.Context(), &limitsv1.SettleRequest{Hold: "0", Itemized: &limitsv1.ItemizedSettlement{Hold: "0"}})
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("the error is %v", err)
		}
	})
}

const loginPolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: login, namespace: shop}
spec:
  domain: login
  limits:
  - {name: failures, key: ["request.cookies['user']"], rate: {requests: 2, per: 24h}, cost: "response.status == 401 ? 1 : 0"}
`

func TestALocalShareCountsNoResponseCost(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := startWith(t, enforcer.Options{}, loginPolicy)
		pool := linkTo(e)
		handler := connect(t, client.Options{Enforcer: pool, Fallback: client.LocalShare(0.5)}).Handler("login", http.NotFoundHandler())
		for i := range 4 {
			w := httptest.NewRecorder()
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
			r.Header["Cookie"] = []string{"theme=dark", "user=alice"}
			handler.ServeHTTP(w, r)
			if w.Code != http.StatusNotFound {
				t.Errorf("request %d gets %d", i, w.Code)
			}
			pool.down.Store(true)
		}
		if sent := pool.lastCheck.Load().GetHeaders()["cookie"]; sent != "theme=dark; user=alice" {
			t.Errorf("the check has the cookies %q", sent)
		}
	})
}
