package account

import "github.com/sluice-dev/sluice/internal/limit"

// wheel is a hierarchical timer wheel over the entries of one shard (Varghese and Lauck, 1987). A
// new entry goes into the bucket of the time at which it can be removed. Later charges move this
// time but not the entry: when its bucket is due, the entry goes into another one. So only the
// first charge of a counter pays for the wheel.
type wheel struct {
	tick    uint64 // the last tick that began, or was completed if level is 0
	level   int    // levels below this one are still to be drained at this tick
	skipped uint32 // after a jump of the clock: buckets below this number are still to be drained
	buckets [levels*spokes + 1]uint32
}

const (
	levels, spokeBits = 4, 6
	spokes            = 1 << spokeBits

	// tickLength is the resolution of the wheel. Its four levels span 12 days. An entry that is
	// due later is filed again on the way.
	tickLength = 64 * limit.Millisecond

	// overdue is the bucket of entries that were due when the budget of a call was used up.
	overdue = levels * spokes

	headBit = uint32(1) << 31 // of entry.prev: the other bits are the number of a bucket
)

func (w *wheel) clear() {
	w.tick = 0
	w.level = 0
	w.skipped = 0
	for i := range w.buckets {
		w.buckets[i] = none
	}
}

// tickOf returns the first tick after an instant.
func tickOf(t limit.Instant) uint64 {
	return uint64(max(0, t))/uint64(tickLength) + 1
}

// file puts an entry into the bucket of its due time. It must not be in another bucket.
func (w *wheel) file(sh *shard, slot uint32, due limit.Instant) {
	at := max(tickOf(due), w.tick+1)
	level := 0
	ahead := at - w.tick
	for ahead >= spokes && level < levels-1 {
		ahead = (at >> (spokeBits * (level + 1))) - (w.tick >> (spokeBits * (level + 1)))
		level++
	}
	if ahead >= spokes { // beyond the last level
		at = w.tick + (spokes-1)<<(spokeBits*level)
	}
	w.push(sh, slot, uint32(level*spokes)+uint32(at>>(spokeBits*level))%spokes)
}

func (w *wheel) push(sh *shard, slot, bucket uint32) {
	e := sh.at(slot)
	head := w.buckets[bucket]
	e.prev = bucket | headBit
	e.next = head
	if head != none {
		sh.at(head).prev = slot
	}
	w.buckets[bucket] = slot
}

// remove removes an entry from its bucket.
func (w *wheel) remove(sh *shard, slot uint32) {
	e := sh.at(slot)
	if e.prev&headBit != 0 {
		w.buckets[e.prev&^headBit] = e.next
	} else {
		sh.at(e.prev).next = e.next
	}
	if e.next != none {
		sh.at(e.next).prev = e.prev
	}
	e.next = none
	e.prev = none
}

// advance moves the wheel to now. It calls f for at most budget entries that are due, and returns
// their number. f must file or remove the entry. The next call continues with the rest.
func (w *wheel) advance(sh *shard, now limit.Instant, budget int, f func(slot uint32)) int {
	target := uint64(max(0, now)) / uint64(tickLength)
	if sh.keys == 0 { // no entry can be due
		w.tick = max(w.tick, target)
		w.level = 0
		w.skipped = 0
		return 0
	}
	done := w.drain(sh, budget, f)
	if target > w.tick+spokes*spokes { // the clock jumped, for example at the start
		w.tick = target
		w.level = 0
		w.skipped = overdue
	}
	for w.skipped > 0 && done < budget {
		w.skipped--
		done += w.comeUp(sh, w.skipped, budget-done, f)
	}
	for done < budget {
		if w.level == 0 {
			if w.tick >= target {
				break
			}
			w.tick++
			w.level = levels
		}
		w.level--
		shift := spokeBits * w.level
		if w.tick&(1<<shift-1) == 0 {
			done += w.comeUp(sh, uint32(w.level*spokes)+uint32(w.tick>>shift)%spokes, budget-done, f)
		}
	}
	return done
}

// comeUp moves the entries of a bucket to the overdue one, and drains it. The overdue bucket is
// empty here: otherwise the budget would be used up.
func (w *wheel) comeUp(sh *shard, bucket uint32, budget int, f func(slot uint32)) int {
	head := w.buckets[bucket]
	if head == none {
		return 0
	}
	w.buckets[bucket] = none
	w.buckets[overdue] = head
	sh.at(head).prev = overdue | headBit
	return w.drain(sh, budget, f)
}

// drain calls f for at most budget overdue entries, and returns their number.
func (w *wheel) drain(sh *shard, budget int, f func(slot uint32)) int {
	done := 0
	for ; done < budget && w.buckets[overdue] != none; done++ {
		slot := w.buckets[overdue]
		w.remove(sh, slot)
		f(slot)
	}
	return done
}

// Expire removes counters that are full again. It examines at most budget counters, and returns
// how many it removed. Call it every few milliseconds: then a counter is removed within 100 ms.
func (s *Store) Expire(now limit.Instant, budget int) int {
	rows := s.meters.Load().rows
	forgotten := 0
	for range s.shards {
		if budget <= 0 {
			break
		}
		sh := &s.shards[int(s.expire.Add(1))%len(s.shards)]
		sh.mu.Lock()
		budget -= sh.wheel.advance(sh, now, min(budget, expireBatch), func(slot uint32) {
			e := sh.at(slot)
			if due := idleAt(rows, e, now); due > now {
				sh.wheel.file(sh, slot, due)
				return
			}
			s.release(sh, now, slot)
			sh.expired++
			forgotten++
		})
		sh.mu.Unlock()
	}
	return forgotten
}

// expireBatch is the maximum number of counters examined under one lock. It takes a few
// microseconds.
const expireBatch = 64
