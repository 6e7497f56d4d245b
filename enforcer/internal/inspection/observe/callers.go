package observe

import (
	"net/netip"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
)

// Unauthorized warns about a caller whose calls are refused. Its proxy may fail open, or show the
// refusal only to its clients. Text is called only if a warning is due.
func (o *Observer) Unauthorized(reason string, caller netip.Addr, text func() string) {
	o.warn(o.callers.Add(o.now(), proxyProblem{httpcheck.Problem(reason), caller}, text))
}
