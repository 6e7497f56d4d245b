package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/callerrate"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// NameOfRate returns the identity of the meter of a limit that a caller sent.
func NameOfRate(q *request.Quota) (id uint64, variant uint16, ok bool) {
	r, ok := callerrate.Of(q)
	id, variant = r.ID()
	return id, variant, ok
}
