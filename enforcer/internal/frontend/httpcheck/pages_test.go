package httpcheck

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAPageOfAnotherOriginCannotCall(t *testing.T) {
	const other = "https://other.example"
	for name, c := range map[string]struct {
		path, origin, site, contentType string
		want                            int
	}{
		"a page":                     {"/v1/check/shop", other, "cross-site", "text/plain", 403},
		"a page, without TLS":        {"/v1/reserve/shop", other, "", "", 403},
		"a page, at /json":           {"/json", other, "cross-site", "text/plain; a=application/json", 403},
		"a program":                  {"/v1/check/shop", "", "", "text/plain", 200},
		"a page of the same origin":  {"/v1/check/shop", other, "same-origin", "text/plain", 200},
		"a page after a preflight":   {"/v1/check/shop", other, "cross-site", "Application/JSON; charset=utf-8", 200},
		"a form, behind a proxy":     {"/v1/auth/shop/login", other, "cross-site", "text/plain", 200},
		"a form, behind any Gateway": {"/v1/route/httproute/shop/web", other, "cross-site", "text/plain", 200},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, c.path, nil)
		r.Header = http.Header{"Origin": {c.origin}, "Sec-Fetch-Site": {c.site}, "Content-Type": {c.contentType}}
		w := httptest.NewRecorder()
		RefusePages(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("%s gets %d, want %d", name, w.Code, c.want)
		}
	}
}
