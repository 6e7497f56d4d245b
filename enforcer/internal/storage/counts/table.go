package counts

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// table has the levels in memory. Each part has those whose keys begin with its number.
type table struct {
	parts    [partCount]map[limit.Key]record.Level
	len      int
	perLimit map[uint64]int // len by limit
	swept    int            // part from which takeChanges has last removed ended rows
	max      int
	memory   *memquota.Table        // divides max among namespaces and limits
	latest   limit.Instant          // of the last change
	ends     limit.Instant          // of the row that lasts longest
	changed  map[limit.Key]struct{} // not in the file yet
	own      bool                   // rows may have record.Level.Own
}

type keyedLevel struct {
	key limit.Key
	record.Level
}

func newTable(maxRows int) *table {
	t := &table{max: maxRows, memory: (*memquota.Plan)(nil).NewTable(), perLimit: map[uint64]int{}, changed: map[limit.Key]struct{}{}}
	for i := range t.parts {
		t.parts[i] = map[limit.Key]record.Level{}
	}
	return t
}

func partOf(k limit.Key) int { return record.PartOf(k) }

// useRoom makes the table count its entries in another memquota.Table.
func (t *table) useRoom(parts *memquota.Table) {
	t.memory = parts
	parts.Clear()
	for _, part := range t.parts {
		for _, l := range part {
			t.memoryOf(l.Rule).Add(1)
		}
	}
}

func (t *table) memoryOf(r *record.Rule) *memquota.Limit { return t.memory.Of(r.Limit, r.Variant) }

// makeRoom reports whether a new row has a place. A full table first removes one of a deleted limit.
func (t *table) makeRoom(now limit.Instant, key limit.Key, rule *record.Rule) bool {
	const sample = 64
	if t.len < t.max {
		return true
	}
	seen := 0
	for k, l := range t.parts[partOf(key)] {
		if t.memoryOf(l.Rule).Deleted() {
			t.remove(k, &l)
			return true
		}
		seen++
		if seen == sample {
			break
		}
	}
	part := t.memoryOf(rule)
	admits := t.memory.Admits(now, part, t.len, t.max)
	if !admits {
		part.NoteLost(now)
	}
	return admits
}

// apply applies a change, unless it makes a new row without tokens or without room.
func (t *table) apply(now limit.Instant, c *record.LevelChange) {
	l, known := t.parts[partOf(c.Key)][c.Key]
	l.Apply(c)
	if known || l.Ends() > now && t.makeRoom(now, c.Key, c.Rule) {
		t.change(c.Key, l)
	}
}

// absorb merges a row from elsewhere. Its unshared tokens replace those of the table, or with adds come on top.
func (t *table) absorb(k limit.Key, in *record.Level, adds bool) {
	l := t.parts[partOf(k)][k]
	l.Lower(in)
	if !adds {
		l.Unshared = 0
	}
	l.Unshared += float64(in.UnsharedAt(l.At))
	l.Own = l.Own || in.Own
	l.Local = in.Local
	t.change(k, l)
}

// foldUnshared makes the unshared tokens of all rows a part of their levels, or with !counts drops them.
func (t *table) foldUnshared(counts bool) {
	t.own = false
	t.rewrite(func(l *record.Level) bool {
		tokens := limit.Amount(math.Round(l.Unshared))
		l.Unshared = 0
		l.Own = false
		if counts {
			l.State = l.Rule.Params.Move(l.State, l.At, tokens)
		}
		return tokens != 0
	})
}

// dropOwn removes the usage at this enforcer from the rows that have all of it.
func (t *table) dropOwn() {
	t.own = false
	t.rewrite(func(l *record.Level) bool {
		own := l.Own
		l.Unshared = 0
		l.Own = false
		return own
	})
}

// rewrite calls f for a copy of each row, and keeps the copy if f returns true.
func (t *table) rewrite(f func(*record.Level) bool) {
	for _, part := range t.parts {
		for k, l := range part {
			if f(&l) {
				t.change(k, l)
			}
		}
	}
}

// takeChanged returns an entry of the log with the changed rows, or nil, and forgets that they have changed.
func (t *table) takeChanged(write uint64) (value []byte) {
	if len(t.changed) == 0 {
		return nil
	}
	value = newValue(write)
	for k := range t.changed {
		if l, ok := t.parts[partOf(k)][k]; ok {
			value = record.AppendLevel(value, k, &l)
		}
	}
	t.changed = map[limit.Key]struct{}{}
	return seal(value)
}

// change is set for a row that the file lacks.
func (t *table) change(k limit.Key, l record.Level) {
	t.changed[k] = struct{}{}
	t.set(k, l)
}

func (t *table) set(k limit.Key, l record.Level) {
	part := t.parts[partOf(k)]
	before := len(part)
	part[k] = l
	if len(part) > before {
		t.len++
		t.perLimit[l.Rule.Limit]++
		t.memoryOf(l.Rule).Add(1)
	}
	t.latest = max(t.latest, l.At)
	t.ends = max(t.ends, l.Ends())
	t.own = t.own || l.Own
}

// removeEnded removes the rows of a part that have no tokens left. A row that has just changed stays until the log has it.
func (t *table) removeEnded(part int, now limit.Instant) {
	for k, l := range t.parts[part] {
		if _, changed := t.changed[k]; !changed && l.Ends() <= now {
			t.remove(k, &l)
		}
	}
}

func (t *table) remove(k limit.Key, l *record.Level) {
	delete(t.parts[partOf(k)], k)
	t.len--
	t.memoryOf(l.Rule).Add(-1)
	t.perLimit[l.Rule.Limit]--
	if t.perLimit[l.Rule.Limit] == 0 {
		delete(t.perLimit, l.Rule.Limit)
	}
}
