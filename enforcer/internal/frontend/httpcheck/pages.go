package httpcheck

import (
	"net/http"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

// RefusePages keeps a web page of another origin from charging through its visitor's browser, which may be inside the network.
// A browser sends JSON only after a preflight, which an enforcer never allows. In forward auth, the headers are those of the
// proxy's client.
func RefusePages(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if origins.Check(r) != nil && !strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "application/json") {
			if endpoint, _, _ := route(r.URL); endpoint != auth && endpoint != routeAuth {
				jsonhttp.Problem(w, http.StatusForbidden, "the call comes from a web page of another origin: send it with Content-Type: application/json")
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
