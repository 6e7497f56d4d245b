package counts

import (
	"maps"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// importCounts copies the counts of limits with records to their records. The counts stay, for an earlier release.
//
// It skips what the records already contain. A second import would count no token twice, but after a checkpoint
// it would undo later refunds.
//
// If the pool has the counts, it has moved them to the records itself. Short sliding windows are left out then: a count
// does not say when its tokens were used, so they would all stay for another period.
func (s *Store) importCounts(now limit.Instant, poolHasThem bool) {
	s.mu.Lock()
	id, before, clears := s.origin.id, maps.Clone(s.origin.imported), s.clears
	s.mu.Unlock()
	after, imported := maps.Clone(before), 0
	rules := map[[2]uint64]*record.Rule{}
	for k, c := range s.All() {
		if c.Ends <= now || c.At <= before[c.Limit] {
			continue
		}
		meter := [2]uint64{c.Limit, uint64(c.Variant)}
		rule, known := rules[meter]
		if !known {
			rule = s.engine.CurrentRecordRule(c.Limit, c.Variant)
			rules[meter] = rule
		}
		if rule != nil {
			if !poolHasThem || !rule.Params.Slides() || rule.Params.Per() > limit.Minute {
				c.importTo(s.engine.Records(), now, k, rule, id)
			}
			after[c.Limit], imported = max(after[c.Limit], c.At), imported+1
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if imported > 0 && clears == s.clears {
		s.origin.imported, s.originChanged = after, true
		s.log.Info("imported counts into usage records", "counters", imported)
	}
}

func (c *Count) importTo(records *record.Node, now limit.Instant, k limit.Key, rule *record.Rule, file uint64) {
	at, p := c.At, &rule.Params
	if c.Tokens < 0 && p.Algorithm() != decide.Bucket && !p.Slides() && p.WindowEnd(at) > now {
		at = now // a refund has an effect only after the tokens that other enforcers have counted
	}
	records.Import(now, k, rule, file, at, c.Left(p, c.At))
}

// Imported reports whether the records contain a count.
func (s *Store) Imported(c *Count) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.At <= s.origin.imported[c.Limit]
}
