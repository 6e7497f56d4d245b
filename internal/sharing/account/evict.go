package account

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// sampleSize is the number of slots that an eviction compares. If 1 % of the counters are at
// their limit, all eight are with a probability of 1 in 10^16. Only then does an eviction reset a
// limited client.
const sampleSize = 8

// evict removes one counter to make room for a key of a meter. Package memquota says which limits have to give one up. Of
// their counters, the one with the lowest priority in a random sample goes.
func (s *Store) evict(sh *shard, rows []meterRow, now limit.Instant, key limit.Key, ref Ref) {
	slots := memquota.Slots{
		Len: int(sh.slots), Key: key, Sample: sampleSize,
		Limit: func(slot int) *memquota.Limit {
			if e := sh.at(uint32(slot)); !e.key.IsZero() {
				return s.memoryOf(rows, e.ref())
			}
			return nil
		},
		Worth: func(slot int) float64 { return evictionPriority(rows, sh.at(uint32(slot)), now) },
	}
	victim := s.counters.Victim(now, s.memoryOf(rows, ref), &slots)
	if victim < 0 {
		victim = slots.Largest()
	}
	if slots.Worth(victim) > 0 {
		slots.Limit(victim).NoteLost(now)
	}
	s.remove(sh, now, uint32(victim))
	sh.evicted++
}

// memoryOf returns the part of the store that the counters of a meter use.
func (s *Store) memoryOf(rows []meterRow, ref Ref) *memquota.Limit {
	if paramsOf(rows, ref) == nil {
		return s.counters.Of(0, 0)
	}
	return rows[ref].counters
}

// countRoom adds an entry and its estimate to the parts of its limit, or subtracts them.
func countRoom(rows []meterRow, e *entry, by int) {
	if ref := e.ref(); paramsOf(rows, ref) != nil {
		rows[ref].counters.Add(by)
		if e.shared() {
			rows[ref].estimates.Add(by)
		}
	}
}

// countEstimate adds the estimate of an entry to the shared ones, or subtracts it.
func (s *Store) countEstimate(e *entry, by int) {
	rows := s.meters.Load().rows
	ref := e.ref()
	if paramsOf(rows, ref) != nil {
		rows[ref].estimates.Add(by)
	}
	s.shared.Add(int64(by))
}

// mayShare reports whether there is room for an estimate of an entry.
func (s *Store) mayShare(now limit.Instant, e *entry) bool {
	shared := s.shared.Load()
	if shared < s.maxShared {
		return true
	}
	rows := s.meters.Load().rows
	ref := e.ref()
	if paramsOf(rows, ref) == nil {
		return false
	}
	admits := s.estimates.Admits(now, rows[ref].estimates, int(shared), int(s.maxShared))
	if !admits {
		rows[ref].estimates.NoteLost(now)
	}
	return admits
}

// remove removes a counter that is not idle.
func (s *Store) remove(sh *shard, now limit.Instant, slot uint32) {
	sh.wheel.remove(sh, slot)
	s.release(sh, now, slot)
}

// release removes a counter that is no longer in the timer wheel.
func (s *Store) release(sh *shard, now limit.Instant, slot uint32) {
	e := sh.at(slot)
	if e.shared() {
		s.stopSharing(sh, nil, now, e)
	}
	countRoom(s.meters.Load().rows, e, -1)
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
