package hitcount

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// ID identifies a hit count.
type ID struct {
	Key  limit.Key
	Ends uint64 // end of the window, in seconds since 1970
}

// table has the hit counts by window, so that all of a window expire at once.
type table struct {
	windows   []*window // ordered by their ends
	size, max int
	evicted   uint64
	stored    bool // see Node.KeepChanges
}

type window struct {
	ends    uint64
	entries []entry
	index   map[limit.Key]int32
	parts   *[Parts][]int32 // the places in entries, by partOf; nil if the window is not stored
}

type entry struct {
	key     limit.Key
	total   uint64
	changed bool // it is in Node.changed

	inPart    int32 // its place in window.parts
	inChanges int32 // its place in changes.counts, if that has its ID there
}

func (t *table) search(ends uint64) (int, bool) {
	return slices.BinarySearchFunc(t.windows, ends, func(w *window, ends uint64) int { return cmp.Compare(w.ends, ends) })
}

// find returns a hit count, or nil. It is valid until the next change of the table.
func (t *table) find(id ID) *entry {
	if i, found := t.search(id.Ends); found {
		if at, found := t.windows[i].index[id.Key]; found {
			return &t.windows[i].entries[at]
		}
	}
	return nil
}

func (t *table) total(id ID) uint64 {
	if e := t.find(id); e != nil {
		return e.total
	}
	return 0
}

// raise merges a total. It returns the hit count if that has changed it, and otherwise nil.
func (t *table) raise(id ID, total uint64) *entry {
	e := t.find(id)
	switch {
	case total == 0 || e != nil && e.total >= total:
		return nil
	case e == nil:
		e = t.insert(id)
	}
	e.total = total
	return e
}

func (t *table) insert(id ID) *entry {
	if t.size >= t.max {
		t.evict(id.Key)
	}
	i, found := t.search(id.Ends)
	if !found {
		t.windows = slices.Insert(t.windows, i, &window{ends: id.Ends, index: map[limit.Key]int32{}})
		if t.stored && lasts(id.Ends) {
			t.windows[i].parts = new([Parts][]int32)
		}
	}
	w := t.windows[i]
	w.index[id.Key] = int32(len(w.entries))
	w.entries = append(w.entries, entry{key: id.Key})
	w.addToPart(int32(len(w.entries) - 1))
	t.size++
	return &w.entries[len(w.entries)-1]
}

// evict removes the lowest of some hit counts of the largest window. The new key selects them. So a flood of
// new clients hardly ever resets a client at its limit.
func (t *table) evict(by limit.Key) {
	const candidates = 8
	w := slices.MaxFunc(t.windows, func(a, b *window) int { return len(a.entries) - len(b.entries) })
	n := uint64(len(w.entries))
	lowest := by.Lo % n
	for i := range uint64(candidates) {
		if at := (by.Lo + i*by.Hi) % n; w.entries[at].total < w.entries[lowest].total {
			lowest = at
		}
	}
	w.removeFromPart(int32(lowest))
	gone := w.entries[lowest].key
	last := w.entries[n-1]
	w.index[last.key] = int32(lowest)
	w.entries[lowest] = last
	if w.parts != nil && lowest != n-1 {
		w.parts[partOf(last.key)][last.inPart] = int32(lowest)
	}
	w.entries = w.entries[:n-1]
	delete(w.index, gone)
	t.size--
	t.evicted++
}

func (w *window) addToPart(at int32) {
	if w.parts == nil {
		return
	}
	part := &w.parts[partOf(w.entries[at].key)]
	w.entries[at].inPart = int32(len(*part))
	*part = append(*part, at)
}

func (w *window) removeFromPart(at int32) {
	if w.parts == nil {
		return
	}
	e := &w.entries[at]
	part := w.parts[partOf(e.key)]
	last := part[len(part)-1]
	part[e.inPart] = last
	w.entries[last].inPart = e.inPart
	w.parts[partOf(e.key)] = part[:len(part)-1]
}

// expire removes the windows that ended a second ago: the clock of another node may be behind.
func (t *table) expire(now limit.Instant) {
	for len(t.windows) > 0 && t.windows[0].ends < uint64(limit.Span(now)/limit.Second) {
		t.size -= len(t.windows[0].entries)
		t.windows = slices.Delete(t.windows, 0, 1)
	}
}

// position is a place in a table. The zero value is its beginning.
type position struct{ ends, index uint64 }

// page returns the next hit counts of one window from a position, and the position after them. At the end
// of the table, it returns none, and the zero position.
func (t *table) page(from position, max uint64) ([]entry, position) {
	first, _ := t.search(from.ends)
	for _, w := range t.windows[first:] {
		if w.ends != from.ends {
			from = position{ends: w.ends}
		}
		if end := min(uint64(len(w.entries)), from.index+max); end > from.index {
			return w.entries[from.index:end], position{w.ends, end}
		}
	}
	return nil, position{}
}
