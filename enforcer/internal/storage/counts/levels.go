package counts

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// ownOrigin is origin.id of a countsFile whose rows have record.Level.Own.
const ownOrigin = 1

// levelContent is the content of countsFile: the table and the holds.
type levelContent struct{ *Store }

// readLevels returns the levels in a file, with the later versions of a row last.
func readLevels(f file) (rows []keyedLevel, at position, err error) {
	at, err = readLog(f, levelLog, func(value []byte, wanted func(int) bool) error {
		err := record.DecodeLevels(value, func(k limit.Key, l record.Level) {
			if wanted(partOf(k)) {
				rows = append(rows, keyedLevel{k, l})
			}
		})
		if err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil
	})
	return rows, at, err
}

// read adds a file to the Store. The Store may have rows already, if the file becomes readable only after the start.
func (s levelContent) read(_ limit.Instant, f file, m *meta) (at position, err error) {
	rows, at, levelErr := readLevels(f)
	old, oldErr := readOldCounts(f)
	found, holdsErr := readHolds(f)
	at.used = at.used || len(old.byKey)+len(found) > 0
	if err = cmp.Or(levelErr, oldErr, holdsErr); err != nil && !errors.Is(err, errDamaged) {
		return at, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o := decodeOrigin(m.origin)
	seen := map[limit.Key]bool{}
	for _, row := range slices.Backward(rows) { // the last version of each
		if !seen[row.key] {
			seen[row.key] = true
			s.addRow(row.key, &row.Level, m)
		}
	}
	old.convertedAt = o.writtenAt
	if s.database != nil {
		old.convertedAt = 0
		old.imported = o.imported
	}
	old.onlyLocal = m.superseded
	old.levelsAt = m.levelsAt
	if len(old.byKey) > 0 {
		s.old = append(s.old, old)
	}
	if !m.superseded && !m.silent {
		s.holds.add(found, s.database == nil)
	}
	s.loads++
	s.seed = cmp.Or(m.seed, s.seed)
	s.origin.writtenAt = max(s.origin.writtenAt, o.writtenAt)
	return at, err
}

func (levelContent) hasUsage(now limit.Instant, f file) bool {
	rows, _, _ := readLevels(f) // the readable part decides
	old, _ := readOldCounts(f)
	return slices.ContainsFunc(rows, func(l keyedLevel) bool { return l.Ends() > now }) || old.hasUsage(now)
}

// addRow adds a row of a file with some meta. The caller holds mu.
func (s levelContent) addRow(k limit.Key, l *record.Level, m *meta) {
	if _, known := s.table.parts[partOf(k)][k]; !known && s.database == nil {
		s.table.set(k, *l)
		return
	}
	if m.superseded || l.Own && l.At <= m.levelsAt { // a later level contains the tokens
		l.Unshared = 0
	}
	s.table.absorb(k, l, true)
}

func (s levelContent) takeChanges(now limit.Instant, b *batch) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.swept = (s.table.swept + 1) % partCount
	s.table.removeEnded(s.table.swept, now)
	b.seed = s.seed
	b.enforcers = s.enforcers
	b.outlived = s.outlived
	b.log = s.table.takeChanged(b.number)
	if b.number > 0 {
		b.holds = s.holds.pending(now, b.all)
	}
	o := origin{writtenAt: now}
	if s.table.own {
		o.id = ownOrigin
	}
	b.origin = o.encode()
	b.dropsCounts = len(s.old) == 1 && len(s.old[0].byKey) == 0
	b.ends = s.table.ends
	if len(s.holds.values) > 0 {
		b.ends = max(b.ends, now.Add(holdTime))
		s.holds.seenAt = now
	}
	changed = s.database != nil && now.Sub(s.holds.seenAt) < 2*silentTime && now.Sub(s.origin.writtenAt) >= heartbeat
	changed = changed || b.log != nil || len(b.holds) > 0
	if changed {
		s.origin.writtenAt = max(s.origin.writtenAt, now)
	}
	return changed
}

func (s levelContent) stored(b *batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holds.stored(b.holds)
	if b.dropsCounts {
		s.old = nil
	}
}

func (s levelContent) appendPart(now limit.Instant, b []byte, part int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.removeEnded(part, now)
	for k, l := range s.table.parts[part] {
		b = record.AppendLevel(b, k, &l)
	}
	return b
}

// current is always true, because drain adds no rows of other keys.
func (levelContent) current() bool { return true }

// writable is false until the engine has what was read. A write says that the pool has all of it.
func (s levelContent) writable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.merged == s.loads
}

func (s levelContent) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.table.len + len(s.holds.values)
	for _, old := range s.old {
		n += len(old.byKey)
	}
	return n
}
