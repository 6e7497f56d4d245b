package inspector

import (
	"iter"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Stored lists what this enforcer has stored. A shared level or a record appears only at its owner, so no token is listed
// twice in a pool. It omits rows that have ended and only wait for their removal.
func (i *Inspector) Stored(levels iter.Seq2[limit.Key, record.Level]) iter.Seq[*inspect.Stored] {
	return func(yield func(*inspect.Stored) bool) {
		now := i.Now()
		known := metersOf(i.Engine.Snapshot())
		for k, l := range levels {
			tokens := l.UnsharedAt(now)
			if l.Local || i.Engine.Inspector().OwnsLevel(k, l.Rule) {
				tokens += l.Rule.Params.Used(l.State, now)
			}
			if tokens != 0 && !yield(known.describe(i.Node, k, l.Rule, tokens, l.At, l.Ends())) {
				return
			}
		}
		lacksRecords := func(id uint64) bool { return known[meterID{id, 0}] != nil && i.Engine.RecordRule(id, 0) == nil }
		for r := range i.Engine.Records().All(now) {
			p := &r.Rule.Params
			if r.Owned && !lacksRecords(r.Rule.Limit) && !yield(known.describe(i.Node, r.Key, r.Rule, p.Used(r.State, now), r.Changed, p.IdleAt(r.State))) {
				return
			}
		}
	}
}

// meterID identifies a policy.Meter.
type meterID struct {
	limit   uint64
	variant uint16
}

type meters map[meterID]*policy.Meter

func metersOf(s *policy.Snapshot) meters {
	all := make(meters, len(s.Meters))
	for i := range s.Meters {
		m := &s.Meters[i]
		all[meterID{m.Limit, m.Variant}] = m
	}
	return all
}

// find returns the present quota of a row, or nil if its limit no longer exists. If only the override has gone, the
// limit's own rate applies.
func (m meters) find(limitID uint64, variant uint16) *request.Quota {
	for _, id := range []meterID{{limitID, variant}, {limitID, 0}} {
		if found := m[id]; found != nil {
			return found.Quota
		}
	}
	if q, ok := engine.RateNamed(limitID, variant); ok {
		return &q
	}
	return nil
}

func (m meters) describe(node string, k limit.Key, rule *record.Rule, tokens limit.Amount, changed, ends limit.Instant) *inspect.Stored {
	out := &inspect.Stored{Node: node, Counter: k.String(), Tokens: int64(tokens), Changed: changed.Time(), Ends: ends.Time()}
	out.SetLimit(rule.Limit, m.find(rule.Limit, rule.Variant))
	return out
}
