package httpcheck

import (
	"net/http"

	"github.com/sluice-dev/sluice/internal/headers"
)

// Conflicts implements request.Repeater.
func (f *fields) Conflicts() []string { return headers.Conflicts(f.header) }

// conflictStatus returns the status of forward auth for a request with conflicting headers. Denial is the status that
// the proxy expects for a denial. nginx treats 400 as a failure of the enforcer, and may then admit the request. So
// it gets 403, and the status for its client in a header.
func conflictStatus(w http.ResponseWriter, denial int) int {
	if denial == http.StatusTooManyRequests {
		return http.StatusBadRequest
	}
	w.Header().Set("X-RateLimit-Status", "400")
	return denial
}
