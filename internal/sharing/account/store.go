// Package account stores the counters of an enforcer: how many tokens each client has used of
// each limit. The store has a fixed upper bound, is divided into shards with a lock each, and
// removes a counter when it is full again.
package account

import (
	"fmt"
	"math/bits"
	"sync/atomic"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

const (
	// BytesPerKey is the most memory that a counter uses: its entry, its part of the index, and
	// its place in the list of changed slots.
	BytesPerKey = entrySize + 4*wordSize

	// BytesPerShared is the additional memory of a shared counter.
	BytesPerShared = int(unsafe.Sizeof(sharedEstimate{})) + wordSize

	// BytesPerShard is the most memory that a shard uses beside its counters.
	BytesPerShard = 10<<10 + 256

	// DefaultMaxKeys is the default of Options.MaxKeys. Such a store uses at most 80 MB.
	DefaultMaxKeys = 1_000_000

	// MinKeys is the lowest value of Options.MaxKeys.
	MinKeys = minShards

	// MostKeys is the highest value of Options.MaxKeys.
	MostKeys = maxShards * maxSlots

	// At most a quarter of the counters are shared at the same time, or minShared if that is
	// more. A limit that exceeds this counts its other keys without reports, see memquota.Table.Admits.
	sharedPart, minShared = 4, 1024

	minShards, maxShards = 64, 4096
	keysPerShard         = 4096 // rebuilding an index of this size takes well under 0.1 ms
)

// Options configure a Store.
type Options struct {
	// MaxKeys is the maximum number of counters, from MinKeys to MostKeys. The default is
	// DefaultMaxKeys.
	//
	// It also bounds the memory: at most BytesPerKey for each counter, BytesPerShared more for
	// each shared one, and BytesPerShard for each shard. Requests of one namespace share at most a quarter of the
	// counters. Stats.MaxBytes is the sum without shared counters.
	MaxKeys int

	// Wake is called when Changed has a counter to pass on, once until the next call of Changed.
	// It may be nil. It runs under a lock, so it must not block, and must not call the Store.
	Wake func()

	// Shards is the number of shards, a power of two. The default depends on MaxKeys.
	Shards int

	// KeepOwn lists the tokens that clients use at this node, for TakeOwn. Call that about every
	// second: each charge takes memory until then.
	KeepOwn bool

	// Room divides a full store among namespaces and limits. Without it, all limits are equal.
	Room *memquota.Plan
}

// Store holds the counters of one enforcer. It is safe for concurrent use. Each shard has a lock,
// which is held for one counter, or for up to expireBatch counters in Expire. Only a request with
// several limits holds several locks, and takes them in ascending order.
type Store struct {
	shards   []shard
	shift    uint // Key.Hi >> shift is the number of the shard
	perShard int

	counters, estimates *memquota.Table

	meters atomic.Pointer[meterTable]
	expire atomic.Uint32 // number of the last shard that Expire examined
	base   usageBase
	totals usageTotals

	maxShared        int64
	sharing, changed bitmap // shards with shared counters, and with changed ones
	shared           atomic.Int64
	awake            atomic.Bool // Wake was called, and Changed was not called since
	wake             func()
	sweep, flush     cursor
	wasAlone         bool               // until the next Flush has ended: other nodes may not know the counters
	visited          []estimate.Counter // by shard: argument of the callback in visit

	keepsOwn bool
	spareOwn []ownTokens // used again by TakeOwn
}

// cursor is a position in a shard: a place for Sweep, a slot for Flush.
type cursor struct {
	shard int
	place uint32
}

// Stats describe a Store.
type Stats struct {
	Keys    int    // counters now
	MaxKeys int    // upper bound of Keys
	Shared  int    // counters that are shared now
	Evicted uint64 // counters evicted because a shard was full, since the start
	Expired uint64 // counters removed because they were full again, since the start

	// Bytes is the allocated memory. It never shrinks. MaxBytes is its upper bound: the store has
	// MaxKeys counters, and each shard has counted usage for each meter.
	Bytes, MaxBytes int64
}

// New returns an empty Store.
func New(o Options) (*Store, error) {
	if o.MaxKeys == 0 {
		o.MaxKeys = DefaultMaxKeys
	}
	if o.MaxKeys < MinKeys || o.MaxKeys > MostKeys {
		return nil, fmt.Errorf("MaxKeys is %d: use %d to %d", o.MaxKeys, MinKeys, MostKeys)
	}
	if o.Shards == 0 {
		o.Shards = min(max(1<<bits.Len(uint(o.MaxKeys/keysPerShard)), minShards), maxShards)
	}
	if o.Shards < 1 || o.Shards > maxShards || o.Shards&(o.Shards-1) != 0 || o.MaxKeys/o.Shards >= maxSlots {
		return nil, fmt.Errorf("%d Shards: use a power of two up to %d", o.Shards, maxShards)
	}
	s := &Store{
		shards: make([]shard, o.Shards),
		shift:  uint(64 - bits.TrailingZeros(uint(o.Shards))),
		wake:   o.Wake, maxShared: int64(max(minShared, o.MaxKeys/sharedPart)),
		perShard: (o.MaxKeys + o.Shards - 1) / o.Shards, keepsOwn: o.KeepOwn,
		counters: o.Room.NewTieredTable(), estimates: o.Room.NewTable(),
	}
	for i := range s.shards {
		s.shards[i].number = i
		s.shards[i].usage.totals = &s.totals
		s.shards[i].clear()
	}
	s.visited = make([]estimate.Counter, o.Shards)
	s.sharing, s.changed = newBitmap(o.Shards), newBitmap(o.Shards)
	s.meters.Store(&meterTable{})
	return s, nil
}

// shardOf returns the number of the shard of a key: its highest bits. With a single shard the
// shift is 64, and the result 0.
func (s *Store) shardOf(k limit.Key) int { return int(k.Hi >> s.shift) }

// Shards returns the number of shards.
func (s *Store) Shards() int { return len(s.shards) }

// Reset removes all counters. The usage stays.
func (s *Store) Reset() {
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		rows := s.meters.Load().rows
		for slot := range sh.slots {
			if e := sh.at(slot); !e.key.IsZero() {
				countRoom(rows, e, -1)
				sh.usage.of(e.ref()).Active--
			}
		}
		s.shared.Add(-int64(sh.estimates.used))
		sh.clear()
		s.sharing.unset(i)
		s.changed.unset(i)
		sh.mu.Unlock()
	}
}

// Stats returns the sums over all shards.
func (s *Store) Stats() Stats {
	total := Stats{MaxKeys: s.perShard * len(s.shards), MaxBytes: s.maxBytes()}
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		total.Keys += sh.keys
		total.Evicted += sh.evicted
		total.Expired += sh.expired
		total.Bytes += sh.bytes()
		total.Shared += sh.estimates.used
		sh.mu.Unlock()
	}
	return total
}

// maxBytes returns the memory of a full store.
func (s *Store) maxBytes() int64 {
	chunks := (s.perShard + chunkSlots - 1) / chunkSlots
	index := minIndex
	for !fits(s.perShard, index) {
		index *= 2
	}
	groups := len(s.meters.Load().rows)/len(usageGroup{}) + 1
	each := shardSize + chunks*(chunkSlots*(entrySize+wordSize)+2*chunkHeader) +
		index*wordSize + groups*2*pointerSize + min(groups, maxGroups)*(usageGroupSize+2*wordSize)
	return int64(len(s.shards)) * int64(each)
}
