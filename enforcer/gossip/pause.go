package gossip

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// pauses notices that the process has not run for a while. The counts that have waited in its socket meanwhile look new, so an
// old level would deny clients for another period. The node treats these frames as lost, and their senders repeat what still counts.
type pauses struct {
	ranAt     limit.Instant // last call of the driver
	resumedAt limit.Instant // end of the last long pause
}

// note records a call of the driver.
func (p *pauses) note(now limit.Instant) {
	if p.ranAt != 0 && now.Sub(p.ranAt) > longPause {
		p.resumedAt = now
	}
	p.ranAt = now
}

// hasWaited reports whether a frame has the state of a window from the last pause.
func (p *pauses) hasWaited(now limit.Instant, f *frame) bool {
	if p.resumedAt == 0 || now.Sub(p.resumedAt) > backlogTime {
		return false
	}
	return slices.ContainsFunc(f.entries, func(e entry) bool {
		at := e.report.Window.At
		if e.isUpdate {
			at = e.update.Window.At
		}
		return at != 0 && now.Sub(at) > longPause
	})
}
