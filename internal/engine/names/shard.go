package names

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

const (
	// nameBytes is the memory of a name in a full table, without its text.
	nameBytes = 64

	// maxQueue bounds the list of a shard's new names. With more, the reader searches the shard for them.
	maxQueue = 256

	// victimSample is the number of names among which the least useful one makes way.
	victimSample = 4

	minSlots = 16
)

// A tag describes a slot in one word, so requests can read it without a lock. It is 0 for a free slot. Otherwise it has
// the first 40 bits of the key, two flags, and the minute in which the name became new, modulo 8 years.
const (
	minuteMask = 1<<22 - 1
	isNew      = 1 << 22
	inUse      = 1 << 23
	keyMask    = ^uint64(1<<24 - 1)
)

// age returns the time since the name with a tag became new. It is very long if the clock has gone back.
func age(tag, minute uint64) limit.Span { return limit.Span((minute-tag)&minuteMask) * limit.Minute }

// entry is a name in a table.
type entry struct {
	key   limit.Key
	text  string // see join
	limit *memquota.Limit
}

func (e *entry) size() int { return nameBytes + len(e.text) }

// slots is a hash table with linear probing, and at least one free slot. Nil is an empty one. Only knows may be called
// without the lock of the shard.
type slots struct {
	tags    []atomic.Uint64
	entries []entry
}

func (s *slots) home(key limit.Key) int {
	return int(uint64(uint32(key.Lo)) * uint64(len(s.tags)) >> 32)
}

func (s *slots) next(at int) int {
	at++
	if at == len(s.tags) {
		return 0
	}
	return at
}

// knows reports whether a key has a name that need not be repeated yet. It may miss a name that is just being moved.
func (s *slots) knows(key limit.Key, minute uint64) bool {
	if s == nil {
		return false
	}
	for at, left := s.home(key), len(s.tags); left > 0; at, left = s.next(at), left-1 {
		switch tag := s.tags[at].Load(); {
		case tag == 0:
			return false
		case (tag^key.Hi)&keyMask == 0:
			return age(tag, minute) < RepeatAfter
		}
	}
	return false
}

// find returns the slot of a key, or -1.
func (s *slots) find(key limit.Key) int {
	if s == nil {
		return -1
	}
	for at := s.home(key); s.tags[at].Load() != 0; at = s.next(at) {
		if s.entries[at].key == key {
			return at
		}
	}
	return -1
}

func (s *slots) put(e entry, tag uint64) {
	at := s.home(e.key)
	for s.tags[at].Load() != 0 {
		at = s.next(at)
	}
	s.entries[at] = e
	s.tags[at].Store(tag)
}

// used yields the slots that have a name.
func (s *slots) used(yield func(int) bool) {
	for at := 0; s != nil && at < len(s.tags); at++ {
		if s.tags[at].Load() != 0 && !yield(at) {
			return
		}
	}
}

// shard is a part of a Table. Its methods need mu.
type shard struct {
	slots atomic.Pointer[slots]
	_     [56]byte // new clients do not write to the cache line that known ones read

	mu          sync.Mutex
	names, text int         // their number, and the bytes of their texts
	queue       []limit.Key // of new names; some may be gone
	unlisted    bool        // some new names are not in queue
	_           [8]byte
}

// add adds a new name. The shard must have fewer than maxNames.
func (s *shard) add(e entry, minute uint64, maxNames int) {
	const loadNames, loadSlots = 3, 4 // at most 3 of 4 slots are in use
	if old := s.slots.Load(); old == nil || (s.names+1)*loadSlots > len(old.tags)*loadNames {
		n := max(minSlots, min(2*s.names, maxNames)*loadSlots/loadNames+1)
		grown := &slots{make([]atomic.Uint64, n), make([]entry, n)}
		for at := range old.used {
			grown.put(old.entries[at], old.tags[at].Load())
		}
		s.slots.Store(grown)
	}
	s.slots.Load().put(e, e.key.Hi&keyMask|inUse|isNew|minute&minuteMask)
	s.names++
	s.text += len(e.text)
	e.limit.Add(e.size())
	s.list(e.key)
}

// renew makes a name new again if it is time for that.
func (s *shard) renew(at int, minute uint64) {
	all := s.slots.Load()
	if tag := all.tags[at].Load(); age(tag, minute) >= RepeatAfter {
		all.tags[at].Store(tag&^minuteMask | isNew | minute&minuteMask)
		s.list(all.entries[at].key)
	}
}

// list notes the key of a new name for take.
func (s *shard) list(key limit.Key) {
	if len(s.queue) < maxQueue {
		s.queue = append(s.queue, key)
	} else {
		s.unlisted = true
	}
}

// remove deletes a name, and moves later ones into the gap if a search would otherwise stop before them.
func (s *shard) remove(gap int) {
	all := s.slots.Load()
	e := &all.entries[gap]
	n := len(all.tags)
	s.names--
	s.text -= len(e.text)
	e.limit.Add(-e.size())
	for at := all.next(gap); all.tags[at].Load() != 0; at = all.next(at) {
		if home := all.home(all.entries[at].key); (at-home+n)%n >= (at-gap+n)%n {
			all.entries[gap] = all.entries[at]
			all.tags[gap].Store(all.tags[at].Load())
			gap = at
		}
	}
	all.entries[gap] = entry{}
	all.tags[gap].Store(0)
}

// victim returns the slot whose name makes way for a new one. Names that the reader has taken go first, and among
// them the oldest. The shard must not be empty.
func (s *shard) victim(now limit.Instant, table *memquota.Table, e *entry, minute uint64) int {
	all := s.slots.Load()
	choice := &memquota.Slots{
		Len: len(all.tags), Key: e.key, Sample: victimSample,
		Limit: func(at int) *memquota.Limit { return all.entries[at].limit },
		Worth: func(at int) float64 {
			if tag := all.tags[at].Load(); tag&isNew == 0 {
				return -float64(age(tag, minute))
			}
			return 1
		},
	}
	if at := table.Victim(now, e.limit, choice); at >= 0 {
		return at
	}
	return choice.Largest()
}

// keepOnly removes the other names. The next take also considers the new names that earlier ones have passed over.
func (s *shard) keepOnly(keep func(*entry) bool) {
	all := s.slots.Load()
	for at := range all.used {
		for all.tags[at].Load() != 0 && !keep(&all.entries[at]) {
			s.remove(at)
		}
	}
	s.queue = nil
	s.unlisted = true
	if s.names == 0 {
		s.slots.Store(nil)
	}
}

// repeat makes all names new.
func (s *shard) repeat() {
	all := s.slots.Load()
	for at := range all.used {
		all.tags[at].Or(isNew)
	}
	s.unlisted = true
}

// take returns the new names of the limits whose value is true, until their sizes add up to maxBytes. Left is the
// rest of maxBytes.
func (s *shard) take(limits map[uint64]bool, maxBytes int) (taken []entry, left int) {
	all := s.slots.Load()
	left = maxBytes
	takeAt := func(at int) {
		if at >= 0 && all.tags[at].Load()&isNew != 0 && limits[all.entries[at].limit.ID()] {
			all.tags[at].And(^uint64(isNew))
			taken = append(taken, all.entries[at])
			left -= all.entries[at].size()
		}
	}
	for ; len(s.queue) > 0 && left > 0; s.queue = s.queue[:len(s.queue)-1] {
		takeAt(all.find(s.queue[len(s.queue)-1]))
	}
	if s.unlisted {
		for at := range all.used {
			if left <= 0 {
				return taken, left
			}
			takeAt(at)
		}
		s.unlisted = false
	}
	return taken, left
}
