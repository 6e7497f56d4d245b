package counts

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/room"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// table has the counts in memory. Each part has those whose keys begin with its number.
type table struct {
	parts    [partCount]map[limit.Key]Count
	len      int
	perLimit map[uint64]int // len by limit
	swept    int            // part from which takeChanges has last removed ended counts
	max      int
	room     *room.Table   // divides max among namespaces and limits
	latest   limit.Instant // of the last change
	ends     limit.Instant // of the count that lasts longest
	changed  []limit.Key   // not in the file yet
}

func newTable(maxCounts int) *table {
	t := &table{max: maxCounts, room: (*room.Plan)(nil).NewTable(), perLimit: map[uint64]int{}}
	for i := range t.parts {
		t.parts[i] = map[limit.Key]Count{}
	}
	return t
}

func partOf(k limit.Key) int { return int(k.Hi >> 56) }

// useRoom makes the table count its entries in another room.Table.
func (t *table) useRoom(parts *room.Table) {
	t.room = parts
	parts.Clear()
	for _, part := range t.parts {
		for _, c := range part {
			parts.Of(c.Limit, c.Variant).Add(1)
		}
	}
}

// makeRoom reports whether a new counter has a place. A full table first removes a count of a deleted limit.
func (t *table) makeRoom(now limit.Instant, id estimate.ID) bool {
	const sample = 64
	if t.len < t.max {
		return true
	}
	seen := 0
	for k, c := range t.parts[partOf(id.Key)] {
		if t.room.Of(c.Limit, c.Variant).Deleted() {
			t.remove(k, &c)
			return true
		}
		if seen++; seen == sample {
			break
		}
	}
	part := t.room.Of(id.Limit, id.Variant)
	admits := t.room.Admits(now, part, t.len, t.max)
	if !admits {
		part.NoteLost(now)
	}
	return admits
}

// add applies a change, unless it is that of a new counter without room.
func (t *table) add(now limit.Instant, change *usage.Change) {
	key := change.Counter.Key
	c, known := t.parts[partOf(key)][key]
	if !known && (change.Cause == usage.Reset || !t.makeRoom(now, change.Counter)) {
		return
	}
	c.add(now, change)
	if !c.changed {
		c.changed = true
		t.changed = append(t.changed, key)
	}
	t.set(key, c)
}

// takeChanged returns an entry of the log with the changed counts, or nil, and forgets that they have changed.
func (t *table) takeChanged(write uint64) (value []byte) {
	if len(t.changed) == 0 {
		return nil
	}
	keys := t.changed
	t.changed = make([]limit.Key, 0, len(keys))
	value = newValue(write, len(keys))
	for _, k := range keys {
		if c, ok := t.parts[partOf(k)][k]; ok {
			c.changed = false
			t.parts[partOf(k)][k] = c
			value = appendCount(value, k, &c)
		}
	}
	return seal(value)
}

func (t *table) set(k limit.Key, c Count) {
	part := t.parts[partOf(k)]
	before := len(part)
	if part[k] = c; len(part) > before {
		t.len++
		t.perLimit[c.Limit]++
		t.room.Of(c.Limit, c.Variant).Add(1)
	}
	t.latest, t.ends = max(t.latest, c.At), max(t.ends, c.Ends)
}

// removeEnded removes the counts of a part that have no tokens left.
func (t *table) removeEnded(part int, now limit.Instant) {
	for k, c := range t.parts[part] {
		if c.Ends <= now {
			t.remove(k, &c)
		}
	}
}

func (t *table) remove(k limit.Key, c *Count) {
	delete(t.parts[partOf(k)], k)
	t.len--
	t.room.Of(c.Limit, c.Variant).Add(-1)
	if t.perLimit[c.Limit]--; t.perLimit[c.Limit] == 0 {
		delete(t.perLimit, c.Limit)
	}
}

// countContent is the content of countsFile: the table and the holds.
type countContent struct{ *Store }

// load keeps a count in memory if it is newer. That happens when a file becomes readable only after the start.
func (s countContent) load(_ limit.Instant, value []byte, wanted func(part int) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return decode(value, func(k limit.Key, c Count) {
		if old := s.table.parts[partOf(k)][k]; wanted(partOf(k)) && (!s.running || old.At <= c.At && !old.changed) {
			s.table.set(k, c)
		}
	})
}

func (s countContent) takeChanges(now limit.Instant, b *batch, all bool) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.swept = (s.table.swept + 1) % partCount
	s.table.removeEnded(s.table.swept, now)
	if b.seed, b.log = s.seed, s.table.takeChanged(b.number); b.number > 0 {
		b.holds, b.allHolds = s.holds.pending(all), all
	}
	if b.ends = s.table.ends; len(s.holds.values) > 0 {
		b.ends = max(b.ends, now.Add(holdTime))
	}
	if s.database != nil { // there is no recordsFile
		b.origin, changed = s.takeOrigin(now)
	}
	return changed || b.log != nil || len(b.holds) > 0
}

func (s countContent) stored(b *batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holds.stored(b.holds)
}

func (s countContent) appendPart(now limit.Instant, b []byte, part int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.removeEnded(part, now)
	b = slices.Grow(b, len(s.table.parts[part])*countSize)
	for k, c := range s.table.parts[part] {
		b = appendCount(b, k, &c)
	}
	return b
}

// current is always true, because Recovery adds no counts of other keys.
func (countContent) current() bool { return true }

func (s countContent) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.len + len(s.holds.values)
}
