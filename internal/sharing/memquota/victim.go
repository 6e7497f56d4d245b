package memquota

import "github.com/sluice-dev/sluice/internal/limit"

const (
	// Entries of deleted limits are searched for until they are less than 1/deletedPart of the table. Larger: the search
	// takes longer. Smaller: more counts are lost while such entries remain.
	deletedPart = 256

	// A growing table evicts an entry that is worth more than highWorth only from a whole sample. For that, it may grow by
	// 1/overflowPart of its entries. Larger: small limits lose clients at their limit sooner. Smaller: more memory.
	highWorth    = 0.5
	overflowPart = 64
)

// Slots is the part of a table in which a new entry needs a place.
type Slots struct {
	Len int

	// Key is that of the new entry, and selects the sample. It is a secret hash, so clients cannot choose their victims.
	Key limit.Key

	// Sample is the number of candidates to compare.
	Sample int

	// Limit returns the limit of the entry in a slot, or nil if the slot is free or its entry must stay.
	Limit func(slot int) *Limit

	// Worth says what is lost with an entry. The lowest goes. In a growing table, it is 1 for a client at its limit.
	Worth func(slot int) float64

	// Excess is the number of entries that a growing table has above its size.
	Excess int64
}

// Victim returns the slot whose entry has to make way for a new one of a limit. It returns -1 if the slots have no entry of
// the limits that use too much, or if a growing table should grow instead.
//
// It reads each slot at most three times: for entries of deleted limits, for a sample, and again if the ranking was outdated.
func (t *Table) Victim(now limit.Instant, l *Limit, s *Slots) int {
	fresh := t.refresh(now)
	if slot := t.deletedSlot(s); slot >= 0 {
		return slot
	}
	if !fresh && l.tierHasYielded() {
		t.rank(now)
		fresh = true
	}
	for !t.outranked(l) {
		c := s.choose(l.mayEvict)
		if t.prefersGrowing(s, c) {
			return -1
		}
		if c.slot >= 0 || fresh {
			return c.slot
		}
		t.rank(now)
		fresh = true
	}
	return -1
}

// prefersGrowing reports whether a table keeps a valuable entry that has had too few rivals. A small limit may have only a
// locked account in one shard, and many unused names in the others. Those shards then evict more, and the table shrinks again.
func (t *Table) prefersGrowing(s *Slots, c choice) bool {
	return t.grows && c.compared < s.Sample && c.worth > highWorth && s.Excess < t.reserved.Load()+t.total.Load()/overflowPart
}

// mayEvict reports whether a new entry of l may replace one of another limit, or of l.
func (l *Limit) mayEvict(other *Limit) bool {
	switch n := l.namespace.Load(); {
	case other.Deleted():
		return true
	case n == nil:
		return false
	case l.yields():
		return other == l
	case n.floor.Load() != safe:
		return other.namespace.Load() == n && other.yields()
	}
	return other.yields()
}

// Deleted returns a slot with an entry of a deleted limit, or -1.
func (t *Table) Deleted(now limit.Instant, s *Slots) int {
	t.refresh(now)
	return t.deletedSlot(s)
}

func (t *Table) deletedSlot(s *Slots) int {
	if deleted := t.deleted.Load(); deleted == 0 || deleted < t.total.Load()/deletedPart {
		return -1
	}
	return s.firstDeleted()
}

// Largest returns a slot of the largest limit that the slots have, or of a lower tier of its namespace. It returns -1 if no
// entry may go. Use it if Victim finds none, and the slots cannot grow.
func (s *Slots) Largest() int {
	var largest *Limit
	for slot := range s.Len {
		if l := s.Limit(slot); l != nil && (largest == nil || l.size.Load() > largest.size.Load()) {
			largest = l
		}
	}
	victim := largest
	for slot := 0; largest != nil && largest.below.Load() > 0 && slot < s.Len; slot++ {
		if l := s.Limit(slot); l != nil && l.precedes(victim) {
			victim = l
		}
	}
	return s.choose(func(l *Limit) bool { return l == victim }).slot
}

// choice is the entry with the lowest worth in a sample.
type choice struct {
	slot     int // -1 without any candidate
	worth    float64
	compared int // the size of the sample
}

// choose compares a random sample of the candidates. The sample is short only if the slots have too few candidates, or if it
// meets an entry of a deleted limit.
//
// If one slot in n has a candidate, choose reads about n slots for each member of the sample. It never reads a slot twice.
func (s *Slots) choose(isCandidate func(*Limit) bool) choice {
	c := choice{slot: -1}
	for slot := range shuffled(s.Len, s.Key) {
		l := s.Limit(slot)
		if l == nil || !isCandidate(l) {
			continue
		}
		if l.Deleted() {
			return choice{slot: slot}
		}
		if worth := s.Worth(slot); c.slot < 0 || worth < c.worth {
			c.slot = slot
			c.worth = worth
		}
		c.compared++
		if c.compared >= s.Sample {
			break
		}
	}
	return c
}

// firstDeleted returns the first entry of a deleted limit from a random slot on, or -1.
func (s *Slots) firstDeleted() int {
	for i := range s.Len {
		slot := int((s.Key.Lo>>1 + uint64(i)) % uint64(s.Len))
		if l := s.Limit(slot); l != nil && l.Deleted() {
			return slot
		}
	}
	return -1
}
