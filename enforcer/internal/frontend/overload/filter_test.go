package overload

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// overloaded returns a Filter, and the address of a connection whose calls are late.
func overloaded() (*Filter, *address) {
	refused := prometheus.NewCounter(prometheus.CounterOpts{Name: "refused_total"})
	local := &address{conn: &conn{}}
	local.conn.late.Store(true)
	return &Filter{opened: &atomic.Bool{}, starting: refused, overload: refused}, local
}

func TestALateHTTPCallIsDecidedIfItsCallerWouldFailOpen(t *testing.T) {
	f, local := overloaded()
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
	for _, c := range []struct {
		opened            bool
		path, lastAttempt string
		refused           bool
	}{
		{false, "/v1/auth/shop", "1", true},
		{true, "/v1/check/shop", "", true},
		{true, "/v1/check/shop", "1", false},
		{true, "/v1/auth/shop", "", false},
		{true, "/v1/route/httproute/shop/cart", "", false},
		{true, "/", "", false},
	} {
		f.opened.Store(c.opened)
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, c.path, http.NoBody)
		r.Header.Set("Sluice-Last-Attempt", c.lastAttempt)
		w := httptest.NewRecorder()
		f.Handler(http.NotFoundHandler()).ServeHTTP(w, r)
		if refused := w.Code == http.StatusServiceUnavailable; refused != c.refused {
			t.Errorf("%+v: the status is %d", c, w.Code)
		}
	}
}

func TestALateGRPCCallIsDecidedIfItsCallerWouldFailOpen(t *testing.T) {
	const rls, check = rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, limitsv1.Limits_Check_FullMethodName
	last := metadata.Pairs("sluice-last-attempt", "1")
	synctest.Test(t, func(t *testing.T) {
		f, local := overloaded()
		f.opened.Store(true)
		for _, c := range []struct {
			method  string
			timeout time.Duration // 0 for none
			header  metadata.MD
			refused bool
		}{
			{rls, 20 * time.Millisecond, nil, true},
			{rls, 20 * time.Millisecond, last, false},
			{rls, 200 * time.Millisecond, nil, false},
			{rls, 0, nil, false},
			{check, 0, nil, true},
			{check, time.Second, nil, true},
			{check, time.Second, last, false},
			{extprocv3.ExternalProcessor_Process_FullMethodName, time.Millisecond, nil, false},
		} {
			endless := peer.NewContext(t.Context(), &peer.Peer{LocalAddr: local})
			ctx, cancel := context.WithTimeout(endless, c.timeout)
			if c.timeout == 0 {
				ctx = endless
			}
			if _, err := Tap(f, f)(ctx, &tap.Info{FullMethodName: c.method, Header: c.header}); (err != nil) != c.refused {
				t.Errorf("%+v: the error is %v", c, err)
			}
			cancel()
		}
	})
}

// net/http may notice the closed connection before the decision.
func TestALastAttemptOutlastsItsCaller(t *testing.T) {
	for lastAttempt, want := range map[string]time.Duration{"1": lastAttemptGrace, "": 0} {
		synctest.Test(t, func(t *testing.T) {
			f, _ := overloaded()
			f.opened.Store(true)
			ctx, hangUp := context.WithCancel(t.Context())
			hangUp()
			r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/auth/shop", http.NoBody)
			r.Header.Set("Sluice-Last-Attempt", lastAttempt)
			began := time.Now()
			f.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if got := OutlastsCaller(r.Context()); got != (want > 0) {
					t.Errorf("with the header %q, OutlastsCaller is %t", lastAttempt, got)
				}
				<-r.Context().Done()
			})).ServeHTTP(httptest.NewRecorder(), r)
			if lasted := time.Since(began); lasted != want {
				t.Errorf("with the header %q, the call ends %v after its caller has left, want %v", lastAttempt, lasted, want)
			}
		})
	}
}
