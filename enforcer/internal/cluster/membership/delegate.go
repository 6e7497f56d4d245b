package membership

import (
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// meta is the metadata that an enforcer announces to all others. The first byte is set if it
// will stop, the second is the length of the zone's name, which follows. Then come the revision, and
// a byte that is 1 for a guest. The rest is padding with zeros, see maxPad. Readers ignore it, so a
// later release can add fields there. Fields that a release does not have read as zero.
type meta struct {
	leaving  bool
	zone     string // up to maxZone bytes, empty if unknown
	revision uint8
	guest    bool
}

const (
	metaStays   = 'S'
	metaLeaving = 'L'

	maxZone = 63 // the limit of a Kubernetes label value, in bytes
)

// encode returns m with pad bytes of padding.
func (m meta) encode(pad int) []byte {
	b := append([]byte{metaStays, byte(len(m.zone))}, m.zone...)
	if m.leaving {
		b[0] = metaLeaving
	}
	guest := byte(0)
	if m.guest {
		guest = 1
	}
	return append(append(b, m.revision, guest), make([]byte, pad)...)
}

// decodeMeta reads metadata. Anything missing or malformed gets its zero value.
func decodeMeta(b []byte) (m meta) {
	m.leaving = len(b) > 0 && b[0] == metaLeaving
	if len(b) > 1 {
		if n := int(b[1]); n <= min(maxZone, len(b)-2) {
			m.zone = string(b[2 : 2+n])
			if rest := b[2+n:]; len(rest) >= 2 {
				m.revision = rest[0]
				m.guest = rest[1] == 1
			}
		}
	}
	return m
}

// delegate receives memberlist's callbacks, in goroutines of memberlist. It holds its lock then, so a
// callback must not call memberlist.
type delegate struct{ m *Membership }

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.update(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.update(n, true) }

// NotifyLeave implements memberlist.EventDelegate. It means that n left or died.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.update(n, false) }

func (d *delegate) update(n *memberlist.Node, alive bool) {
	defer panics.Recover()
	d.m.mu.Lock()
	d.m.roster.update(n.Name, addressOf(n), alive, decodeMeta(n.Meta), time.Now())
	d.m.mu.Unlock()
	d.m.wake()
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	defer panics.Recover()
	now := time.Now()
	d.m.mu.Lock()
	err := d.m.conflicts.observe(existing.Name, addressOf(existing), addressOf(other), now)
	if err != nil {
		d.m.reports = append(d.m.reports, err)
	}
	if existing.Name == d.m.roster.self.name {
		d.m.selfUnknown = true // the others keep the enforcer that already has the name
	}
	d.m.mu.Unlock()
	d.m.wake()
}

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(int) []byte {
	defer panics.Recover()
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	return d.m.roster.self.encode(d.m.pad)
}

// NotifyMsg implements memberlist.Delegate. Send uses streams, so the message is not reused.
func (d *delegate) NotifyMsg(message []byte) {
	defer panics.Recover()
	d.m.opts.Message(message)
}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState([]byte, bool) {}

func addressOf(n *memberlist.Node) netip.AddrPort {
	a, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(a.Unmap(), n.Port)
}
