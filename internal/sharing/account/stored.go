package account

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Sample is what a node knows about a counter.
type Sample struct {
	estimate.ID
	Params *decide.Params
	State  decide.State // without Unreported

	// Unreported are tokens of this node's leeway, of which the owner knows nothing.
	Unreported limit.Amount

	Local bool // see Meter.Local

	// Known means that State replaces earlier ones even if it has more tokens: no other node counts it, or this one has
	// returned tokens to the owner.
	Known bool
}

// noteLevel lists a counter for TakeSamples, although no client has used it.
func (s *Store) noteLevel(sh *shard, e *entry) {
	if rows := s.meters.Load().rows; int(e.ref()) < len(rows) && rows[e.ref()].kept {
		sh.own = append(sh.own, ownTokens{key: e.key, ref: e.ref(), unused: true})
	}
}

// TakeSamples calls f for the counters that TakeOwn would list, or for all of their meters. A shared counter then reports its
// usage, so that its owner can store the level. f runs under a lock.
func (s *Store) TakeSamples(now limit.Instant, all bool, f func(Sample)) {
	rows := s.meters.Load().rows
	seen := map[limit.Key]ownTokens{}
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		for slot := uint32(0); all && slot < sh.slots; slot++ {
			if e := sh.at(slot); !e.key.IsZero() {
				s.noteLevel(sh, e)
			}
		}
		clear(seen)
		for _, o := range sh.own {
			sum, again := seen[o.key]
			seen[o.key] = ownTokens{unused: o.unused && (sum.unused || !again), filled: sum.filled || o.filled || o.tokens < 0}
		}
		for _, o := range sh.own {
			sum, first := seen[o.key]
			if !first {
				continue
			}
			delete(seen, o.key)
			if slot, e := sh.lookup(o.key); e != nil && paramsOf(rows, e.ref()) != nil {
				if l := sh.estimateOf(e); l != nil && (!sum.unused || l.HasUnreported(now)) {
					l.ReportAgain()
					s.markChanged(sh, slot, e)
				}
				f(e.sample(now, &rows[e.ref()], sum.filled))
			}
		}
		sh.own = sh.own[:0]
		sh.mu.Unlock()
	}
}

func (e *entry) sample(now limit.Instant, row *meterRow, lowered bool) Sample {
	out := Sample{
		ID: estimate.ID{Key: e.key, Limit: row.id.limit, Variant: row.id.variant}, Params: row.params,
		State: e.state, Local: row.perNode, Known: row.rule.Alone() || lowered && e.shared(),
	}
	if !e.shared() && !out.Known {
		e.settleUnreported(row.params, now)
		unreported := row.rule.DecayUnreported(e.unreported, e.sinceDecay(now))
		out.Unreported = min(limit.Amount(unreported+nearlyOne), row.params.Used(e.state, now))
		out.State = row.params.Move(e.state, now, -out.Unreported)
	}
	return out
}
