package node

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
)

// hostStatusRecord has the Options.UnavailableStatus of a guest's host. A guest needs it most while it reaches no host.
const hostStatusRecord journal.Record = "unavailable-status"

func isUnavailableStatus(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

// validateUnavailableStatus checks Options.UnavailableStatus.
func (o *Options) validateUnavailableStatus(wrong func(format string, args ...any)) {
	switch {
	case o.UnavailableStatus == 0:
	case !isUnavailableStatus(o.UnavailableStatus):
		wrong("--unavailable-status %d: write 429 or 503", o.UnavailableStatus)
	case o.Ratelimit.on():
		wrong("--unavailable-status has no effect with the rules of envoyproxy/ratelimit: remove it")
	}
}

// unavailableStatus returns the HTTP status for a limit that cannot be checked.
func (e *Enforcer) unavailableStatus() int {
	return cmp.Or(e.opts.UnavailableStatus, int(e.hostStatus.Load()), http.StatusServiceUnavailable)
}

// statusOf returns the HTTP status of a denial.
func (e *Enforcer) statusOf(ans *request.Answer) int {
	if ans.Unavailable() {
		return e.unavailableStatus()
	}
	return quotafields.Status(ans)
}

// followHostStatus takes the Options.UnavailableStatus of this guest's host, which is 0 if the host has none.
func (e *Enforcer) followHostStatus(status int) {
	if !isUnavailableStatus(status) {
		status = 0
	}
	if e.hostStatus.Swap(int64(status)) != int64(status) {
		e.cache.Save(hostStatusRecord, []byte(strconv.Itoa(status)))
	}
}

// loadHostStatus reads what followHostStatus stored before a restart.
func (e *Enforcer) loadHostStatus() {
	text, err := e.cache.Load(hostStatusRecord)
	status := 0
	if err == nil && text != nil {
		status, err = strconv.Atoi(string(text))
	}
	if err != nil {
		e.opts.Log.Warn("the journal has no usable status for limits that cannot be checked; waiting for that of the pool", "error", err)
	} else if isUnavailableStatus(status) {
		e.hostStatus.Store(int64(status))
	}
}
