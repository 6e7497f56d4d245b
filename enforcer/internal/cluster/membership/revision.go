package membership

import (
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// revision says which kinds of frame this enforcer understands. It announces that to its peers. A new kind of frame
	// needs a higher one, and may go only to the peers that announce it. So does a new form of handle, because any
	// enforcer may have to settle it. From revision 15, a ticket can name its other payer.
	revision = 15

	// oldestRevision is that of the last release. An enforcer with a lower one would drop or misread frames.
	oldestRevision = 14

	// refusalInterval is the least time between two reports about enforcers that are too old.
	refusalInterval = time.Minute
)

// NotifyAlive implements memberlist.AliveDelegate. Its error keeps an enforcer that is too old out of the pool.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	defer panics.Recover()
	announced := decodeMeta(n.Meta).revision
	if announced >= oldestRevision {
		return nil
	}
	err := fmt.Errorf("enforcer %q at %s is refused, because it has revision %d of the protocols, and this one needs %d: upgrade it to release 0.10 or later",
		n.Name, addressOf(n), announced, oldestRevision)
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	if time.Since(d.m.refusedAt) >= refusalInterval {
		d.m.refusedAt = time.Now()
		d.m.reports = append(d.m.reports, err)
		d.m.wake()
	}
	return err
}
