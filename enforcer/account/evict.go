package account

import (
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// sampleSize is the number of slots that an eviction compares. If 1 % of the counters are at
// their limit, all eight are with a probability of 1 in 10^16. Only then does an eviction reset a
// limited client.
const sampleSize = 8

// evict removes one counter to make room for key. It removes the one with the lowest priority in
// a random sample. The key is a keyed hash, so clients cannot predict the sample.
func (s *Store) evict(sh *shard, rows []meterRow, now limit.Instant, key limit.Key) {
	victim, least := none, 0.0
	random := key.Hi ^ key.Lo
	for range sampleSize {
		random = random*6364136223846793005 + 1442695040888963407
		slot := uint32((random >> 32) * uint64(sh.slots) >> 32)
		e := sh.at(slot)
		if e.key.IsZero() {
			continue
		}
		if w := evictionPriority(rows, e, now); victim == none || w < least {
			victim, least = slot, w
		}
	}
	if victim == none { // all slots of the sample are free, so most others are too
		return
	}
	s.remove(sh, now, victim)
	sh.evicted++
}

// remove removes a counter that is not idle.
func (s *Store) remove(sh *shard, now limit.Instant, slot uint32) {
	sh.wheel.remove(sh, slot)
	if e := sh.at(slot); e.shared() {
		s.stopSharing(sh, nil, now, e)
	}
	sh.remove(slot)
}

// evictionPriority returns used/burst, plus 1 if the last request was denied. The lowest goes
// first. So a client that is being denied keeps its counter longer than a client that used up its
// quota and left.
func evictionPriority(rows []meterRow, e *entry, now limit.Instant) float64 {
	p := paramsOf(rows, e.ref())
	if p == nil {
		return -1
	}
	w := float64(p.Used(e.state, now)) / float64(p.Burst())
	if e.denied() && w > 0 {
		w++
	}
	return w
}
