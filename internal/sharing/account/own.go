package account

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Own is a change in the usage of a counter at this node. The usage at other
// nodes is not in it.
type Own struct {
	Key     limit.Key
	Limit   uint64
	Variant uint16
	Params  *decide.Params
	Tokens  limit.Amount // negative for a refund
	Used    limit.Amount // at all nodes, as far as this node knows; includes Tokens
	Filled  bool         // an operator has refilled the counter

	// Discount is the cost of the request minus Tokens. It is 0 unless the charge had a price, see
	// Charge.SetPrice.
	Discount limit.Amount
}

// ownTokens is the form in which a shard lists an Own.
type ownTokens struct {
	key          limit.Key
	tokens, used limit.Amount
	discount     limit.Amount
	ref          Ref
	filled       bool
	unused       bool // see noteLevel
}

// keepOwn lists the tokens of a charge. The lock of the shard must be held.
func (sh *shard) keepOwn(now limit.Instant, c *Charge) {
	sh.own = append(sh.own, ownTokens{key: c.Key, tokens: c.Cost, discount: c.discount, used: c.params.Used(c.state, now), ref: c.Meter})
}

// KeepOwn lists tokens of a counter that another package stores. Used and filled are as in Own.
func (s *Store) KeepOwn(key limit.Key, ref Ref, tokens, used limit.Amount, filled bool) {
	if rows := s.meters.Load().rows; int(ref) >= len(rows) || !rows[ref].kept {
		return
	}
	sh := &s.shards[s.shardOf(key)]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.own = append(sh.own, ownTokens{key: key, tokens: tokens, used: used, ref: ref, filled: filled})
}

// TakeOwn calls f for the changes since its last call, in the order of each counter. f must not keep
// its argument. TakeOwn must not be called concurrently.
func (s *Store) TakeOwn(f func(*Own)) {
	rows := s.meters.Load().rows
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		list := sh.own
		sh.own = s.spareOwn[:0]
		sh.mu.Unlock()
		for j := range list {
			o := &list[j]
			if o.unused || int(o.ref) >= len(rows) || rows[o.ref].params == nil {
				continue
			}
			row := &rows[o.ref]
			f(&Own{
				Key: o.key, Limit: row.id.limit, Variant: row.id.variant, Params: row.params,
				Tokens: o.tokens, Discount: o.discount, Used: o.used, Filled: o.filled,
			})
		}
		s.spareOwn = list
	}
}

// countAgain counts a charge with Work Again for the reports to the owner.
func (s *Store) countAgain(sh *shard, now limit.Instant, c *Charge, e *entry) {
	l := sh.estimateOf(e)
	switch {
	case l != nil:
		l.CountEarlier(c.params, now, c.Cost)
	case c.Cost < 0 || e.addUnreported(c.rule, now, c.Cost) && s.mayShare(now, e):
		l = s.startSharing(sh, now, c.slot, e, c.rule)
		if c.Cost < 0 {
			l.CountEarlier(c.params, now, c.Cost)
		}
	default:
		return
	}
	l.ReportAgain()
	s.markChanged(sh, c.slot, e)
}
