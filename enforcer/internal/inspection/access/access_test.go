package access

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// test/integration checks the permissions with a real API server.

func jwt(claims string) string {
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".x"
}

// apiServer answers all TokenReviews with one status, and allows nothing.
type apiServer struct {
	status  atomic.Pointer[string] // nil: the server fails
	reviews atomic.Int64
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch status := s.status.Load(); {
	case status == nil:
		w.WriteHeader(http.StatusInternalServerError)
	case strings.HasSuffix(r.URL.Path, "/tokenreviews"):
		s.reviews.Add(1)
		fmt.Fprintf(w, `{"status": %s}`, *status)
	default:
		fmt.Fprint(w, `{"status": {"allowed": false}}`)
	}
}

func newGuard(t *testing.T, status *string) (*Guard, *apiServer) {
	t.Helper()
	api := &apiServer{}
	api.status.Store(status)
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	g, err := New(&rest.Config{Host: server.URL}, token.New(token.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	return g, api
}

func accepts(account, audience string) *string {
	return new(fmt.Sprintf(`{"authenticated": true, "audiences": [%q], "user": {"username": "system:serviceaccount:shop:%s"}}`, audience, account))
}

// admit returns the status of a refusal, or 200.
func admit(g admin.Guard, from, text string) int {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(http.MethodGet, "http://localhost:9090/v1/state", nil)
	r.RemoteAddr = from + ":1"
	r.Header.Set(v1alpha1.AdminTokenHeader, text)
	if _, ok := g.Admit(w, r, true); ok != (w.Code == http.StatusOK) {
		return 0
	}
	return w.Code
}

var valid = jwt(`{"iat": 1, "exp": 601}`)

func TestAnswersOfTheAPIServer(t *testing.T) {
	for name, c := range map[string]struct {
		status *string
		want   int
	}{
		"a team":                          {accepts("default", v1alpha1.AdminTokenAudience), 200},
		"an observer without its binding": {accepts(v1alpha1.ObserverAccount, v1alpha1.AdminTokenAudience), 403},
		"it ignores the audience":         {accepts("default", "other"), 401},
		"it fails":                        {nil, 503},
	} {
		g, _ := newGuard(t, c.status)
		if got := admit(g, "192.0.2.1", valid); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestInvalidTokensDelayOnlyTheirSender(t *testing.T) {
	g, api := newGuard(t, new(`{}`))
	for i := 0; admit(g, "192.0.2.1", fmt.Sprint(i)) != http.StatusTooManyRequests; i++ {
		if i == 20*reviewBurst {
			t.Fatalf("%d tokens of one address caused %d reviews", i, api.reviews.Load())
		}
	}
	api.status.Store(accepts("default", v1alpha1.AdminTokenAudience))
	api.reviews.Store(0)
	for _, from := range []string{"192.0.2.2", "192.0.2.2", "192.0.2.1"} {
		if got := admit(g, from, valid); got != http.StatusOK || api.reviews.Load() != 1 {
			t.Errorf("a valid token from %s: %d after %d reviews, want 200 after one", from, got, api.reviews.Load())
		}
	}
}

func TestLoopback(t *testing.T) {
	for from, want := range map[string]int{"127.0.0.1": 200, "127.0.0.2": 200, "[::1]": 200, "127.0.0.6": 403, "[::ffff:127.0.0.6]": 403, "192.0.2.1": 403, "": 403} {
		if got := admit(Loopback{}, from, ""); got != want {
			t.Errorf("from %q: %d, want %d", from, got, want)
		}
	}
}

func TestLoopbackNeedsAFixedHost(t *testing.T) {
	port := admin.New(admin.Options{
		Registry: prometheus.NewRegistry(), Guard: Loopback{}, Ready: func() error { return nil }, State: func([]string) report.State { return report.State{} },
	})
	get := func(host, path string) int {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, path, nil)
		r.RemoteAddr = "127.0.0.1:1"
		r.Host = host
		r.Header.Set("Connection", "upgrade") // as many reverse proxies always send
		port.ServeHTTP(w, r)
		return w.Code
	}
	for want, hosts := range map[int][]string{
		200: {"localhost", "LocalHost:9090", "127.0.0.1:19090", "[::1]:9090", "[::1]", "192.0.2.1"},
		403: {"page.example:9090", "localhost.page.example", "127.0.0.1.page.example:9090", "page.localhost", ""},
	} {
		for _, host := range hosts {
			for path, want := range map[string]int{"/v1/state": want, "/healthz": 200, "/readyz": 200, "/metrics": 200} {
				if got := get(host, path); got != want {
					t.Errorf("%s with the host %q: %d, want %d", path, host, got, want)
				}
			}
		}
	}
}

func FuzzShortLived(f *testing.F) {
	f.Add("a.b.c", int64(1), int64(3601))
	f.Add(jwt(`{"iat": 1}`), int64(1), int64(3602))
	f.Add("..", int64(-1<<63), int64(1))
	f.Fuzz(func(t *testing.T, text string, issued, expires int64) {
		shortLived(text) // must not panic
		want := issued > 0 && expires > issued && expires-3600 <= issued
		if got := shortLived(jwt(fmt.Sprintf(`{"iat": %d, "exp": %d}`, issued, expires))); got != want {
			t.Errorf("from %d to %d: %v", issued, expires, got)
		}
	})
}
