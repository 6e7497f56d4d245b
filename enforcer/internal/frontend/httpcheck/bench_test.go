package httpcheck_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// reader is a Decider that reads the same parts of a request as a typical policy.
type reader struct{ size int }

func (d *reader) Decide(req *request.Request, ans *request.Answer) {
	h := req.HTTP
	d.size += len(h.Method) + len(h.Path) + len(h.Host) + len(h.Source) + len(request.Find(h.Query, "page"))
	*ans = request.Answer{Outcome: request.Admitted, KnownDomain: true, Verdict: request.Verdict{Quota: &quota, Remaining: 7, ResetAfter: limit.Second}}
}

// discard is a ResponseWriter that keeps its header fields between calls.
type discard struct{ header http.Header }

func (d discard) Header() http.Header         { return d.header }
func (d discard) Write(b []byte) (int, error) { return len(b), nil }
func (d discard) WriteHeader(int)             {}

func BenchmarkHandler(b *testing.B) {
	for _, c := range []struct {
		name, method, target, body string
		header                     map[string]string
	}{
		{"auth/forwarded", "GET", "/v1/auth/shop", "", map[string]string{
			"X-Forwarded-Method": "GET", "X-Forwarded-Host": "shop.example", "X-Forwarded-Uri": "/api/orders?page=2", "X-Forwarded-For": "198.51.100.7",
		}},
		{"auth/original", "GET", "/v1/auth/shop?deny=403", "", map[string]string{
			"X-Original-Method": "GET", "X-Original-Url": "https://shop.example/api/orders?page=2", "X-Forwarded-For": "198.51.100.7",
		}},
		{"check", "POST", "/v1/check/shop", `{"method": "GET", "path": "/api/orders", "host": "shop.example", "source": {"address": "198.51.100.7"}}`, nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			h := httpcheck.New(httpcheck.Options{Decider: &reader{}, Node: "n1"})
			r := httptest.NewRequest(c.method, c.target, nil)
			r.RemoteAddr = proxy
			for name, value := range c.header {
				r.Header.Set(name, value)
			}
			body := strings.NewReader(c.body)
			r.Body = io.NopCloser(body)
			w := discard{http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				body.Reset(c.body)
				h.ServeHTTP(w, r)
			}
		})
	}
}
