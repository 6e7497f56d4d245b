// Package names remembers which client a counter belongs to, for limits with keyVisibility: Plain. Everywhere else, a
// counter has only a hash.
//
// Requests note names, and a reader takes the new ones. The table is bounded: when it is full, the namespace that uses
// the most gives up a name, see package memquota. The next request of that client notes it again.
package names

import (
	"math"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

const (
	// RepeatAfter is the time after which a request makes a known name new again. So a reader that has lost or deleted
	// a name gets it back. Smaller: readers write more.
	RepeatAfter = limit.Hour

	// The texts of all names may have textPerName bytes for each name that the table may have, and at least minText
	// bytes in each shard. Larger: more memory. Smaller: fewer long names fit.
	textPerName, minText = 32, 64 << 10

	// A table has one shard for each namesPerShard names, and at most maxShards. A request of a new client waits while
	// its shard grows or is read. Smaller shards fill less evenly.
	namesPerShard, maxShards = 4096, 256
)

// Name has the values of a limit's key for one client.
type Name struct {
	Key   limit.Key // of the counter
	Limit uint64    // ID of the limit
	Parts []string  // any bytes; values above MaxPart are cut, and end in "…"
}

// Table has the names of one node. It is safe for concurrent use. Make one with New.
type Table struct {
	shards []shard
	memory *memquota.Table

	maxNames, maxText int // of each shard

	limits     atomic.Pointer[map[uint64]bool] // see SetLimits
	now        atomic.Int64                    // an Instant, see SetTime
	minute     atomic.Uint64                   // the same in minutes; changes rarely, so requests can read it cheaply
	generation atomic.Uint64
	turn       atomic.Uint64 // the shard with which Take begins
}

// New returns a table for up to maxNames names. It takes memory only as it fills.
func New(maxNames int, plan *memquota.Plan) *Table {
	n := min(max(1, maxNames/namesPerShard), maxShards)
	t := &Table{shards: make([]shard, n), memory: plan.NewTieredTable(), maxNames: max(1, maxNames/n)}
	t.maxText = max(minText, t.maxNames*textPerName)
	t.limits.Store(&map[uint64]bool{})
	return t
}

// SetTime sets the clock of the table. Call it at least once a minute.
func (t *Table) SetTime(now limit.Instant) {
	t.now.Store(int64(now))
	if minute := uint64(now / limit.Instant(limit.Minute)); minute != t.minute.Load() {
		t.minute.Store(minute)
	}
}

// SetLimits lists the limits whose names the table keeps, and forgets all other names. The value says whether Take
// returns the names of the limit. Calls must not overlap, and the caller must not change the map later.
func (t *Table) SetLimits(limits map[uint64]bool) {
	old := *t.limits.Swap(&limits)
	added := false
	changed := len(old) != len(limits)
	for id, returned := range limits {
		was, had := old[id]
		added = added || !had
		changed = changed || !had || was != returned
	}
	if added {
		t.generation.Add(1)
	}
	if changed {
		t.eachShard(func(s *shard) {
			s.keepOnly(func(e *entry) bool { _, keep := limits[e.limit.ID()]; return keep })
		})
	}
}

// Clear forgets all names.
func (t *Table) Clear() {
	t.eachShard(func(s *shard) { s.keepOnly(func(*entry) bool { return false }) })
	t.generation.Add(1)
}

// Generation grows when the table may lack names that it was given, for another reason than lack of room.
func (t *Table) Generation() uint64 { return t.generation.Load() }

// Note adds a name, and copies its parts. For a known name it takes no lock, and allocates no memory.
func (t *Table) Note(id uint64, key limit.Key, parts []string) {
	if !t.knows(key) {
		t.add(id, key, join(parts))
	}
}

func (t *Table) shardOf(key limit.Key) *shard {
	return &t.shards[(key.Lo>>32)*uint64(len(t.shards))>>32]
}

// knows reports whether the table has a name that needs no renewal. It takes no lock.
func (t *Table) knows(key limit.Key) bool {
	return t.shardOf(key).slots.Load().knows(key, t.minute.Load())
}

// add adds or renews a name. text is the result of join.
func (t *Table) add(id uint64, key limit.Key, text string) {
	s := t.shardOf(key)
	minute := t.minute.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, keep := (*t.limits.Load())[id]; !keep {
		return
	}
	if at := s.slots.Load().find(key); at >= 0 {
		s.renew(at, minute)
		return
	}
	e := entry{key: key, text: text, limit: t.memory.Of(id, 0)}
	for s.names >= t.maxNames || s.text+len(text) > t.maxText {
		s.remove(s.victim(limit.Instant(t.now.Load()), t.memory, &e, minute))
	}
	s.add(e, minute, t.maxNames)
}

// Take appends new names to out, until their sizes add up to maxBytes. These names are then no longer new. The size of
// a name is its memory.
func (t *Table) Take(out []Name, maxBytes int) []Name {
	first := t.turn.Add(1)
	for i := 0; i < len(t.shards) && maxBytes > 0; i++ {
		s := &t.shards[(first+uint64(i))%uint64(len(t.shards))]
		var taken []entry
		s.mu.Lock()
		taken, maxBytes = s.take(*t.limits.Load(), maxBytes)
		s.mu.Unlock()
		for _, e := range taken {
			out = append(out, Name{Key: e.key, Limit: e.limit.ID(), Parts: split(e.text)})
		}
	}
	return out
}

// TakeAll is Take without a bound.
func (t *Table) TakeAll(out []Name) []Name { return t.Take(out, math.MaxInt) }

// Repeat makes all names new again.
func (t *Table) Repeat() { t.eachShard((*shard).repeat) }

func (t *Table) eachShard(f func(*shard)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}
