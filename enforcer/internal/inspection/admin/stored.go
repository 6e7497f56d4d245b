package admin

import (
	"iter"
	"net/http"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

// showStored answers GET /v1/stored with a line of JSON for each stored count.
func showStored(ready func() error, stored iter.Seq[*inspect.Stored]) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if stored == nil {
			jsonhttp.Problem(w, http.StatusNotFound, "this enforcer does not store its counts: set spec.storage of its EnforcerPool, or start it with --storage FOLDER or --postgres-url URL")
			return
		}
		if err := ready(); err != nil { // without policies, the limits have no names
			jsonhttp.Problem(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		jsonhttp.WriteLines(w, stored)
	}
}
