package inspector

import (
	"iter"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/internal/counts"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Stored lists the counts in a store, and the records that this enforcer owns. So no token is listed twice in a
// pool. It omits counts that have ended and only wait for their removal.
func (i *Inspector) Stored(store *counts.Store) iter.Seq[*inspect.Stored] {
	return func(yield func(*inspect.Stored) bool) {
		now, known := i.Now(), metersOf(i.Engine.Snapshot())
		lacksRecords := func(id uint64) bool { return known[meterID{id, 0}] != nil && i.Engine.RecordRule(id, 0) == nil }
		for k, c := range store.All() {
			if c.Ends > now && (lacksRecords(c.Limit) || !store.Imported(&c)) && !yield(known.describe(i.Node, now, k, &c)) {
				return
			}
		}
		for r := range i.Engine.Records().All(now) {
			if r.Owned && !lacksRecords(r.Rule.Limit) && !yield(known.describeRecord(i.Node, now, &r)) {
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

// find returns the present quota of a count, or nil if its limit no longer exists. If only the override has
// gone, the limit's own rate applies. The parameters are nil for limits that callers send: such a window
// keeps all its tokens until it ends.
func (m meters) find(limitID uint64, variant uint16) (*request.Quota, *decide.Params) {
	for _, id := range []meterID{{limitID, variant}, {limitID, 0}} {
		if found := m[id]; found != nil {
			return found.Quota, &found.Params
		}
	}
	if q, ok := engine.RateNamed(limitID, variant); ok {
		return &q, nil
	}
	return nil, nil
}

func (m meters) describe(node string, now limit.Instant, k limit.Key, c *counts.Count) *inspect.Stored {
	quota, params := m.find(c.Limit, c.Variant)
	out := &inspect.Stored{Node: node, Counter: k.String(), Tokens: int64(c.Left(params, now)), Changed: c.At.Time(), Ends: c.Ends.Time()}
	out.SetLimit(c.Limit, quota)
	return out
}

func (m meters) describeRecord(node string, now limit.Instant, r *record.Summary) *inspect.Stored {
	p := &r.Rule.Params
	out := &inspect.Stored{Node: node, Counter: r.Key.String(), Tokens: int64(p.Used(r.State, now)), Changed: r.Changed.Time(), Ends: p.IdleAt(r.State).Time()}
	quota, _ := m.find(r.Rule.Limit, r.Rule.Variant)
	out.SetLimit(r.Rule.Limit, quota)
	return out
}
