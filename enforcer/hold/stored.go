package hold

import (
	"fmt"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// noteChange lists a hold for TakeChanges.
func (n *Node) noteChange(id ID) {
	if n.keepsChanges {
		n.changes[id] = struct{}{}
	}
}

// TakeChanges calls f for the holds that have changed since its last call. Value is a form for Restore. It is
// nil if the hold has ended, or if this node no longer has it.
func (n *Node) TakeChanges(now limit.Instant, f func(id ID, value []byte)) {
	for id := range n.changes {
		if r := n.records[id]; r != nil && r.open() {
			f(id, appendPut(nil, now, r))
		} else {
			f(id, nil)
		}
	}
	clear(n.changes)
}

// Restore adds a hold after a restart of the whole pool. Age is the time since TakeChanges. The owner gets
// the hold, perhaps from several nodes. If its time is over, the owner ends it.
func (n *Node) Restore(now limit.Instant, value []byte, age limit.Span) error {
	r := reader{wire.NewReader(value)}
	e := r.entry()
	if r.Failed() || r.Len() > 0 || e.kind != kindPut || e.endedBy != 0 {
		return fmt.Errorf("%w: a stored hold of %d bytes", ErrMalformed, len(value))
	}
	if n.records[e.id] != nil || n.full() {
		return nil
	}
	endsAt, since := now.Add(max(0, e.left-age)), now.Add(-age)
	n.store(&record{id: e.id, slot: e.slot, parts: e.parts, revision: e.revision, endsAt: endsAt, since: since}, self)
	return nil
}
