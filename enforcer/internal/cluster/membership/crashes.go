package membership

import (
	"slices"
	"time"
)

const (
	// crashSpread is how far apart SWIM may notice two crashes between which no count was copied.
	crashSpread = 10 * time.Second

	// maxCrashes is how many an enforcer remembers.
	maxCrashes = 64
)

// crashes has the enforcers that stopped answering without handing over their counts, as of that moment. The oldest is first.
type crashes []node

// noteCrash remembers a node that has stopped answering. Its zone is left out if its counts have their copies in any zone.
func (r *roster) noteCrash(n *node) {
	crashed := *n
	if !r.hasCopiesOutside(n.zone) {
		crashed.zone = ""
	}
	r.crashes = append(r.crashes, crashed)
	r.crashes = r.crashes[max(0, len(r.crashes)-maxCrashes):]
}

// hasCopiesOutside reports whether other zones have a fifth of the enforcers, as ring.Table requires for that.
func (r *roster) hasCopiesOutside(zone string) bool {
	var all, others int
	for _, n := range append(r.byName(), &r.self) {
		if n.guest {
			continue
		}
		all++
		if n.zone != zone {
			others++
		}
	}
	return 5*others >= all
}

// double returns the result of DoubleCrash.
func (c crashes) double() time.Time {
	for i := len(c) - 1; i > 0; i-- {
		first, second := &c[i-1], &c[i]
		shareCounts := first.name != second.name && (first.zone != second.zone || first.zone == "") // a count's copy is in another zone
		if shareCounts && second.since.Sub(first.since) <= crashSpread {
			return first.since
		}
	}
	return time.Time{}
}

// heard is Membership.Heard.
func (r *roster) heard(name string, process uint64, at time.Time) {
	n := r.nodes[name]
	if n == nil || !n.alive {
		return
	}
	n.process = process
	r.crashes = slices.DeleteFunc(r.crashes, func(c node) bool { return c.name == name && c.process == process && at.After(c.since) })
}

// Heard notes when a member's process has last sent a frame. If it had seemed to crash before that, it was only cut off.
// SWIM cannot tell, because a restarted enforcer has the same name and address.
func (m *Membership) Heard(name string, process uint64, at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.roster.heard(name, process, at)
}

// DoubleCrash returns when two enforcers last stopped answering that may have had both copies of a count, or zero. They may
// still be cut off.
func (m *Membership) DoubleCrash() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.roster.crashes.double()
}
