package counts

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file imports the counts of earlier releases, and moves the rows of limits that get records.

// oldCounts are the counts in one file.
type oldCounts struct {
	byKey map[limit.Key]count

	// convertedAt is when this release last wrote the file. Earlier counts have become levels.
	convertedAt limit.Instant

	// imported is origin.imported of a volume in a database. For the Store's own file it is nil.
	imported map[uint64]limit.Instant

	onlyLocal bool          // see meta.superseded
	levelsAt  limit.Instant // see meta.levelsAt
}

// readOldCounts reads the counts in a file.
func readOldCounts(f file) (old oldCounts, err error) {
	old.byKey = map[limit.Key]count{}
	_, err = readLog(f, plainLog, func(value []byte, wanted func(int) bool) error {
		return decodeCounts(value, func(k limit.Key, c count) {
			if wanted(partOf(k)) {
				old.byKey[k] = c
			}
		})
	})
	return old, err
}

// meters remembers the answers of the engine about the limits of rows.
type meters struct {
	*Store
	now   limit.Instant
	known map[[2]uint64]meter
}

type meter struct {
	rule            *record.Rule // nil: the limit is gone
	local, recorded bool
}

func (s *Store) meters(now limit.Instant) meters { return meters{s, now, map[[2]uint64]meter{}} }

func (ms meters) of(id uint64, variant uint16) meter {
	k := [2]uint64{id, uint64(variant)}
	m, ok := ms.known[k]
	if !ok {
		m.rule, m.local = ms.engine.StoredRule(ms.now, id, variant)
		m.recorded = ms.engine.CurrentRecordRule(id, variant) != nil
		ms.known[k] = m
	}
	return m
}

// convertCounts turns the counts of earlier releases into rows, whose tokens are all unshared. The counts in the Store's own
// file stay for importCounts, and for a rollback, until they have ended. From a database, the Store has the unshared
// tokens of all enforcers. Their sum is a part of the level, if the pool has lost them.
func (s *Store) convertCounts(now limit.Instant, lost bool) {
	ms := s.meters(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.old {
		old := &s.old[i]
		maps.DeleteFunc(old.byKey, func(_ limit.Key, c count) bool { return c.ends <= now })
		for k, c := range old.byKey {
			m := ms.of(c.limit, c.variant)
			inLevels := !m.local && (old.onlyLocal || c.at <= old.levelsAt)
			if m.rule == nil || c.at <= max(old.convertedAt, old.imported[c.limit]) || m.recorded && s.database == nil || inLevels {
				continue
			}
			l := record.Level{Rule: m.rule, At: now, Unshared: float64(c.left(&m.rule.Params, now)), Own: true}
			if m.local {
				l = record.Level{Rule: m.rule, At: now, State: m.rule.Params.Debit(decide.State{}, now, limit.Amount(l.Unshared)), Local: true}
			}
			s.table.absorb(k, &l, s.database != nil)
		}
		old.convertedAt = now
	}
	if s.database != nil {
		s.old = nil
		s.table.foldUnshared(lost)
	}
}

// importCounts copies the old counts of limits with records to their records. It skips what the records already contain.
// A second import would count no token twice, but after a checkpoint it would undo later refunds.
func (s *Store) importCounts(now limit.Instant, poolHasThem bool) {
	ms := s.meters(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	before := maps.Clone(s.origin.imported)
	for _, old := range s.old {
		for _, k := range slices.SortedFunc(maps.Keys(old.byKey), record.CompareKeys) {
			c := old.byKey[k]
			if m := ms.of(c.limit, c.variant); m.recorded && c.ends > now && c.at > before[c.limit] {
				s.importTokens(now, k, m.rule, c.at, c.left(&m.rule.Params, c.at), poolHasThem)
				s.origin.imported[c.limit] = max(s.origin.imported[c.limit], c.at)
				s.originChanged = true
			}
		}
	}
}

// importTokens adds what clients had used at this enforcer to a record. If the pool has the tokens, it has moved them there itself.
// Short sliding windows are left out then: their tokens would all stay for another period.
func (s *Store) importTokens(now limit.Instant, k limit.Key, rule *record.Rule, at limit.Instant, tokens limit.Amount, poolHasThem bool) {
	p := &rule.Params
	if tokens == 0 || poolHasThem && p.Slides() && p.Per() <= limit.Minute {
		return
	}
	if tokens < 0 && p.Algorithm() != decide.Bucket && !p.Slides() && p.WindowEnd(at) > now {
		at = now // a refund has an effect only after the tokens that other enforcers have counted
	}
	s.engine.Records().Import(now, k, rule, s.origin.id, at, tokens)
}

// importLevels moves the rows of limits with records to their records. A pool that has its levels needs only the unshared tokens.
func (s *Store) importLevels(now limit.Instant, poolHasThem bool) {
	ms := s.meters(now)
	for k, l := range s.All() {
		m := ms.of(l.Rule.Limit, l.Rule.Variant)
		if !m.recorded || l.Ends() <= now {
			continue
		}
		tokens := l.UnsharedAt(l.At)
		if l.Local && s.database == nil { // in a database, the enforcers have the same level
			tokens = l.Rule.Params.Used(l.State, l.At)
		} else if !poolHasThem || l.Local {
			s.engine.Records().Raise(l.At, k, m.rule, decide.Rescale(l.State, l.At, &l.Rule.Params, &m.rule.Params))
		}
		s.mu.Lock()
		s.importTokens(now, k, m.rule, l.At, tokens, poolHasThem)
		s.table.change(k, record.Level{Rule: l.Rule, At: l.At})
		s.mu.Unlock()
	}
}

// hasUsage reports whether any of the counts has not ended.
func (old *oldCounts) hasUsage(now limit.Instant) bool {
	for _, c := range old.byKey {
		if c.ends > now {
			return true
		}
	}
	return false
}
