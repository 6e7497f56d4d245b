package dropin

import (
	"context"
	"math"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

// A hit count only grows, so the negative hits of a counter have a second hit count. The count is the difference:
//
//	used = hits - refunded
//
// A refund is at most what was used. Refunds that run at the same moment do not see each other, so
// the owner of their hit count also caps it at the hits.

// maxRefunded is half of the total at which a hit count saturates. So a saturated counter stays above any limit.
const maxRefunded = 1 << 34

// refundsOf returns the hit count with the refunds of a counter. The key is a keyed hash, so no client can
// choose one that collides with it.
func refundsOf(id hitcount.ID) hitcount.ID {
	id.Key.Hi = ^id.Key.Hi
	return id
}

// refunded returns the refunds of a counter, as this replica knows them.
func (s *Service) refunded(id hitcount.ID) uint64 {
	return min(s.options.Tallies.Total(refundsOf(id)), maxRefunded)
}

func (c *decision) refundedBy(i int) uint64 {
	if c.refunded == nil {
		return 0
	}
	return c.refunded[i]
}

func (c *decision) setRefunded(i int, hits uint64) {
	if c.refunded == nil {
		c.refunded = make([]uint64, len(c.rules))
	}
	c.refunded[i] = min(hits, maxRefunded)
}

// used returns the count of a descriptor, with its hits.
func (c *decision) used(i int, h *hitcount.Hit) uint64 {
	return h.Total - min(h.Total, c.refundedBy(i))
}

// refund returns the hits that a descriptor gives back.
func (c *decision) refund(i int, h *hitcount.Hit) uint64 {
	return min(uint64(max(0, -c.cost(i))), c.used(i, h))
}

// count adds the hits of a call, and then its refunds. It fails only if the caller has left.
func (s *Service) count(ctx context.Context, c *decision) error {
	c.hitCount.Tallies = s.options.Tallies
	if err := s.options.Runner.Run(ctx, &c.hitCount); err != nil {
		return err
	}
	var refunds []hitcount.Hit
	var pending map[hitcount.ID]uint64 // a call can name one counter twice
	for i, h := range c.counted {
		if c.cost(i) >= 0 {
			continue
		}
		if pending == nil {
			pending = map[hitcount.ID]uint64{}
		}
		c.setRefunded(i, s.refunded(h.ID)+pending[h.ID])
		hits := c.refund(i, h)
		pending[h.ID] += hits
		c.setRefunded(i, c.refundedBy(i)+hits)
		refunds = append(refunds, hitcount.Hit{ID: refundsOf(h.ID), Hits: hits, Limit: math.MaxUint64, Cap: &h.ID})
	}
	if refunds == nil {
		return nil
	}
	return s.options.Runner.Run(ctx, &call.CountHits{Tallies: s.options.Tallies, Call: hitcount.Call{Hits: refunds}})
}
