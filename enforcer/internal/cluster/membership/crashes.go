package membership

import "time"

// crashSpread is how far apart SWIM may notice two crashes between which no count was copied.
const crashSpread = 10 * time.Second

// crashes follows the enforcers that stop answering without handing over their counts.
type crashes struct {
	last   node      // the latest one
	double time.Time // see DoubleCrash
}

func (c *crashes) add(n *node) {
	shareCounts := n.name != c.last.name && (n.zone != c.last.zone || n.zone == "") // a count's copy is in another zone
	if shareCounts && n.since.Sub(c.last.since) <= crashSpread {
		c.double = c.last.since
	}
	c.last = *n
}

// DoubleCrash returns when two enforcers last stopped answering that may have had both copies of a count, or zero. They may
// only have been cut off.
func (m *Membership) DoubleCrash() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.roster.crashes.double
}
