package account

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Fill refills a counter. The owner receives the refund in a report, like any other charge. So Fill also
// creates a counter that is missing here. It returns false if the meter does not exist.
//
// Fill cannot refund usage that other nodes have not reported. So to fill a counter of a pool, call
// it on all nodes.
func (s *Store) Fill(now limit.Instant, key limit.Key, ref Ref) bool {
	known := s.With(now, key, ref, true, func(c *estimate.Counter) {
		c.Settle(now)
		c.Fill(now)
	})
	s.KeepOwn(key, ref, 0, 0, true)
	sh := &s.shards[s.shardOf(key)]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if slot, e := sh.lookup(key); known && e != nil && e.shared() {
		s.markChanged(sh, slot, e) // so that Changed passes it on
	}
	return known
}
