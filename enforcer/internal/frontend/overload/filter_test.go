package overload

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestALateCallIsDecidedIfItIsTheLastAttempt(t *testing.T) {
	refused := prometheus.NewCounter(prometheus.CounterOpts{Name: "refused_total"})
	f := &Filter{opened: &atomic.Bool{}, starting: refused, overload: refused}
	local := &address{conn: &conn{}}
	local.conn.late.Store(true)
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
	for _, c := range []struct {
		opened bool
		header string
		want   int
	}{
		{false, "1", http.StatusServiceUnavailable},
		{true, "", http.StatusServiceUnavailable},
		{true, "1", http.StatusNotFound},
	} {
		f.opened.Store(c.opened)
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
		r.Header.Set("Sluice-Last-Attempt", c.header)
		w := httptest.NewRecorder()
		f.Handler(http.NotFoundHandler()).ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("%+v: the status is %d", c, w.Code)
		}
	}
}
