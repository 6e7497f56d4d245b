package hitcount

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// This file gives a storage the lasting hit counts, and takes them back.

// Parts is the number of parts in which a storage reads the hit counts. The key selects the part, and files depend on that.
const Parts = 256

func partOf(k limit.Key) uint8 { return uint8(k.Lo) }

// lasts reports whether the hit counts of a window are worth storing. Frames give only the end of a window, and all units
// above a minute end on a full hour. So do one minute and one second of each hour, which are stored too.
func lasts(ends uint64) bool { return ends%uint64(limit.Hour/limit.Second) == 0 }

// Count is a hit count with its total.
type Count struct {
	ID
	Total uint64
}

// HasEnded reports whether the window of the count is over.
func (c Count) HasEnded(now limit.Instant) bool {
	return c.Ends <= uint64(limit.Span(now)/limit.Second)
}

// changes lists the lasting hit counts that a storage has not taken yet, each with its newest total.
type changes struct {
	counts     []Count
	incomplete bool
}

// note lists a hit count, unless the list has reached the length most. That happens only while a disk hangs.
func (c *changes) note(id ID, e *entry, most int) {
	switch {
	case int(e.inChanges) < len(c.counts) && c.counts[e.inChanges].ID == id:
		c.counts[e.inChanges].Total = e.total
	case len(c.counts) >= most:
		c.incomplete = true
	default:
		e.inChanges = int32(len(c.counts))
		c.counts = append(c.counts, Count{id, e.total})
	}
}

// raise is table.raise for a total that the storage does not have.
func (n *Node) raise(id ID, total uint64) *entry {
	e := n.table.raise(id, total)
	if e != nil && n.table.stored && lasts(id.Ends) {
		n.unstored.note(id, e, n.table.max)
	}
	return e
}

// KeepChanges prepares the node for TakeChanges and Part. Call it before the node has any hit count.
func (n *Node) KeepChanges() { n.table.stored = true }

// TakeChanges returns the lasting hit counts that have changed since its last call. If they are incomplete, the caller has to
// store all parts again. It takes constant time.
func (n *Node) TakeChanges() (counts []Count, incomplete bool) {
	taken := n.unstored
	n.unstored = changes{}
	return taken.counts, taken.incomplete
}

// Part returns the lasting hit counts of one part, without reading the others.
func (n *Node) Part(part int) (counts []Count) {
	for _, w := range n.table.windows {
		if w.parts == nil {
			continue
		}
		counts = slices.Grow(counts, len(w.parts[part]))
		for _, at := range w.parts[part] {
			counts = append(counts, Count{ID{w.entries[at].key, w.ends}, w.entries[at].total})
		}
	}
	return counts
}

// Lasting returns the number of lasting hit counts.
func (n *Node) Lasting() (count int) {
	for _, w := range n.table.windows {
		if lasts(w.ends) {
			count += len(w.entries)
		}
	}
	return count
}

// Restore merges stored hit counts whose windows have not ended. Present peers get a Copy, and later ones fetch them.
func (n *Node) Restore(now limit.Instant, counts []Count) {
	for _, c := range counts {
		if !c.HasEnded(now) {
			n.share(c.ID, n.table.raise(c.ID, c.Total))
		}
	}
}

// AppendCounts appends hit counts in the form of a file. Each has a key of 16 bytes, and then the end of its window and its
// total as varints.
func AppendCounts(b []byte, counts []Count) []byte {
	for _, c := range counts {
		b = wire.AppendKey(b, c.Key)
		b = binary.AppendUvarint(b, c.Ends)
		b = binary.AppendUvarint(b, c.Total)
	}
	return b
}

// DecodeCounts reverses AppendCounts. With an error, it returns the hit counts before the malformed one.
func DecodeCounts(b []byte) (counts []Count, err error) {
	for r := wire.NewReader(b); r.Len() > 0; {
		c := Count{ID{r.Key(), r.Uvarint(maxTotal)}, r.Uvarint(maxTotal)}
		if r.Failed() {
			return counts, errors.New("a stored hit count is malformed")
		}
		counts = append(counts, c)
	}
	return counts, nil
}
