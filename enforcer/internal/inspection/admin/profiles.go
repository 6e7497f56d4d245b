package admin

import (
	"net/http"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

const profilesRoute = "GET /debug/pprof/"

// showProfiles serves the profiles to those who may reset a client. A Guard has already checked that.
func showProfiles(o *Options) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case o.Profiles == nil:
			jsonhttp.Problem(w, http.StatusNotFound, "this enforcer serves no profiles: set spec.profiling of its pool, or start it with --profiling")
		case o.Guard == nil && throughAPIServer(r): // observers may send GET that way, but not the PUT of a reset
			jsonhttp.Problem(w, http.StatusForbidden, "an open pool serves no profiles through the API server's proxy: use kubectl port-forward")
		default:
			o.Profiles.ServeHTTP(w, r)
		}
	}
}
