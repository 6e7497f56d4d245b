package counts

import (
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// partCount is the number of parts of a table. Larger: small tables are written in more pieces. Smaller:
// a write takes longer.
const partCount = 256

// table has the counts in memory. Each part has those whose keys begin with its number.
type table struct {
	parts   [partCount]map[limit.Key]Count
	len     int
	max     int
	latest  limit.Instant // of the last change
	changed []limit.Key   // not in the file yet
}

func newTable(maxCounts int) *table {
	t := &table{max: maxCounts}
	for i := range t.parts {
		t.parts[i] = map[limit.Key]Count{}
	}
	return t
}

func partOf(k limit.Key) int { return int(k.Hi >> 56) }

// add applies a change. A new counter has no place in a full table.
func (t *table) add(now limit.Instant, change *usage.Change) {
	key := change.Counter.Key
	c, known := t.parts[partOf(key)][key]
	if !known && (t.len >= t.max || change.Cause == usage.Reset) {
		return
	}
	c.add(now, change)
	t.setChanged(key, c)
}

// setChanged sets a count that the next write has to contain.
func (t *table) setChanged(k limit.Key, c Count) {
	if !c.changed {
		c.changed = true
		t.changed = append(t.changed, k)
	}
	t.set(k, c)
}

// takeChanged returns the changed counts, and their keys, and forgets that they have changed.
func (t *table) takeChanged(write uint64) (keys []limit.Key, value []byte) {
	if len(t.changed) == 0 {
		return nil, nil
	}
	keys, t.changed = t.changed, make([]limit.Key, 0, len(t.changed))
	value = newValue(write, len(keys))
	for _, k := range keys {
		if c, ok := t.parts[partOf(k)][k]; ok {
			c.changed = false
			t.parts[partOf(k)][k] = c
			value = appendCount(value, k, &c)
		}
	}
	return keys, seal(value)
}

func (t *table) set(k limit.Key, c Count) {
	part := t.parts[partOf(k)]
	before := len(part)
	part[k] = c
	t.len += len(part) - before
	t.latest = max(t.latest, c.At)
}

// removeEnded removes the counts of a part that have no tokens left.
func (t *table) removeEnded(part int, now limit.Instant) {
	for k, c := range t.parts[part] {
		if c.Ends <= now {
			delete(t.parts[part], k)
			t.len--
		}
	}
}
