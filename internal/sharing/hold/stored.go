package hold

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// noteChange marks a hold as changed, so that the next TakeChanges passes it to storage.
func (n *Node) noteChange(id ID) {
	if n.keepsChanges {
		n.changes[id] = struct{}{}
	}
}

// TakeChanges calls f for each hold that has changed since the last call, so that the caller can store it. value is the
// encoding that Restore reads, or nil if the hold should be deleted from storage. It needs Options.KeepChanges.
func (n *Node) TakeChanges(now limit.Instant, f func(id ID, value []byte)) {
	for id := range n.changes {
		if r := n.holds[id]; r != nil && r.needsStoring(now) {
			f(id, appendPut(nil, now, r))
		} else {
			f(id, nil)
		}
	}
	clear(n.changes)
}

// unsavedHolds returns the holds that must survive a change of the hash seed, which is common when all enforcers of a pool
// restart. There are two kinds. The first are open holds that this node has granted without their owner, and has not passed to
// storage (a guest has no storage). The second are holds whose last change has not reached storage, which would otherwise undo
// it: the end of any hold, and the renewal or abandonment of a slot.
func (n *Node) unsavedHolds() []*hold {
	return slices.DeleteFunc(slices.Clone(n.all), func(r *hold) bool {
		_, changed := n.changes[r.id]
		isLaterRevision := !r.open() || r.slot && r.revision > 1
		if changed && isLaterRevision {
			return false
		}
		saved := n.keepsChanges && !changed
		return saved || !r.open() || !r.alone
	})
}

// needsStoring reports whether a hold belongs in storage. An open hold does. An ended hold does only while a node that missed
// the end could bring it back as open. Only such a hold is remembered for longer than usual, which is how to recognize it.
func (r *hold) needsStoring(now limit.Instant) bool {
	return r.open() || r.endsAt.Sub(now) > endedTime
}

// Restore loads a stored hold after a restart of the whole pool, and passes it on to its owner. value comes from TakeChanges,
// and age is the time since that call. Several nodes may restore the same hold.
//
// If a restored hold expires, its tokens stay charged, because it may have been settled after it was stored. The exception is
// a hold of the maximum size (MaxParts), which has no room for that flag, and so expires as it would have without the restart.
func (n *Node) Restore(now limit.Instant, value []byte, age limit.Span) error {
	in := reader{wire.NewReader(value)}
	e := in.entry()
	if in.Failed() || in.Len() > 0 || e.kind != kindPut {
		return fmt.Errorf("%w: a stored hold of %d bytes", ErrMalformed, len(value))
	}
	n.noteChange(e.id) // if this node does not keep the hold, the next TakeChanges deletes it from storage
	next := e.hold(now.Add(-age))
	if !next.open() && next.endsAt <= now {
		return nil // a caller may have used the ID of this slot again
	}
	next.endsAt = max(next.endsAt, now)
	if next.hasTokens() && len(next.parts)+next.terms.marks() < MaxParts {
		next.terms.StaysCharged = true
	}
	if n.merge(now, next, self) && n.holds[e.id] != nil {
		n.holds[e.id].stray = true // a node that starts later may have it too
	}
	return nil
}
