package gossip

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// freezes notices that the process has not run for a while. The counts that have waited in its socket meanwhile look new, so an
// old level would deny clients for another period. The node treats these frames as lost, and their senders repeat what still counts.
type freezes struct {
	ranAt               limit.Instant // last call of the driver
	frozenAt, resumedAt limit.Instant // of the last long freeze
}

// note records a call of the driver.
func (p *freezes) note(now limit.Instant) {
	if p.ranAt != 0 && now.Sub(p.ranAt) > longFreeze {
		p.frozenAt = p.ranAt
		p.resumedAt = now
	}
	p.ranAt = now
}

// hasWaited reports whether a frame may have waited during the last freeze. Just after a freeze, a frame counts as new only if
// all its entries are registrations without an old time. Those are what nodes send first when they return to this owner.
func (p *freezes) hasWaited(now limit.Instant, f *frame) bool {
	if p.resumedAt == 0 || now.Sub(p.resumedAt) > backlogTime {
		return false
	}
	return slices.ContainsFunc(f.entries, func(e entry) bool {
		at := e.report.Window.At
		isRegistration := !e.isUpdate && e.report.Register
		hasOldTime := at != 0 && now.Sub(at) > longFreeze
		return !isRegistration || hasOldTime
	})
}

// expectReports uses a frame that has waited only to learn which counters its sender has begun to use during the freeze.
func (n *Node) expectReports(p *peer, f *frame) {
	from := estimate.Sender{Node: p.number, Incarnation: uint32(p.incarnation), Seq: f.seq}
	for i := range f.entries {
		e := &f.entries[i]
		if l := n.ledgers.byKey[e.Key]; l != nil && !e.isUpdate && e.report.Fresh && !e.report.Register {
			l.Expect(from, e.report.Generation, n.freezes.frozenAt)
		}
	}
}
