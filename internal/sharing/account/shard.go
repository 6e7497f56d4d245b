package account

import (
	"math"
	"sync"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/overtaking"
)

// entry is one counter. It fits into a cache line, and has no pointers, so the garbage collector
// skips it.
type entry struct {
	key   limit.Key
	state decide.State

	// usedOrPlace has its own methods: used, setUsed, place and setPlace. If the counter is
	// shared, it is sharedBit and the place of its estimate. Otherwise it is the number of tokens
	// that this node has used and not reported to the owner.
	usedOrPlace uint32

	// unreported is the same number of tokens minus the decay of the leeway until decayedAt,
	// see estimate.Rule.DecayUnreported. If it is negative, settleUnreported has to compute it.
	unreported float32
	decayedAt  uint32 // milliseconds

	// meter is the Ref of the counter's meter, with two flags. changedBit: the slot is in
	// shard.changed. It stays set when the counter is removed, so the slot is never there twice.
	// deniedBit: the last request was denied.
	meter uint32

	// next and prev link the entries in a bucket of the timer wheel: slots, or none. In the first
	// entry, prev is headBit and the number of the bucket. Next also links the free entries.
	next, prev uint32
}

const (
	entrySize   = int(unsafe.Sizeof(entry{}))
	shardSize   = int(unsafe.Sizeof(shard{}))
	chunkHeader = int(unsafe.Sizeof([]entry(nil)))
	pointerSize = int(unsafe.Sizeof(uintptr(0)))
	wordSize    = 4 // size of a word in the index, and in the list of changed slots

	chunkSlots = 128
	minIndex   = 16

	// A word of the index is 0 if free. Otherwise its low bits are slot+1, and its high bits are
	// a tag of the key. Most lookups compare the tag only, and skip the entries of other keys.
	slotBits = 22
	maxSlots = 1<<slotBits - 1
	tagMask  = ^uint32(1<<slotBits - 1)

	none       = ^uint32(0)
	changedBit = uint32(1) << 31
	deniedBit  = uint32(1) << 30
	flagBits   = changedBit | deniedBit

	sharedBit = uint32(1) << 31 // of entry.usedOrPlace

	unsettled = -1 // value of entry.unreported while the node is alone in the pool
)

func (e *entry) ref() Ref      { return Ref(e.meter &^ flagBits) }
func (e *entry) changed() bool { return e.meter&changedBit != 0 }
func (e *entry) denied() bool  { return e.meter&deniedBit != 0 }
func (e *entry) shared() bool  { return e.usedOrPlace&sharedBit != 0 }

// place returns the place of the estimate of a shared counter.
func (e *entry) place() uint32         { return e.usedOrPlace &^ sharedBit }
func (e *entry) setPlace(place uint32) { e.usedOrPlace = place | sharedBit }

// used returns the tokens that this node has used and not reported to the owner. The counter must
// not be shared.
func (e *entry) used() int64     { return int64(e.usedOrPlace) }
func (e *entry) setUsed(n int64) { e.usedOrPlace = uint32(min(max(0, n), math.MaxInt32)) }

// shard is a part of the store with its own lock.
//
// Invariants: keys = entries reachable from index = entries in the wheel; the changes of Active in
// usage sum to keys; estimates.used = entries with an estimate.
type shard struct {
	mu     sync.Mutex
	number int
	latest overtaking.Latest

	index      []uint32  // open addressing, linear probing; a power of two
	chunks     [][]entry // entry of slot i: chunks[i/chunkSlots][i%chunkSlots]
	keys       int
	slots      uint32   // number of slots used so far, including free ones
	free       uint32   // first free slot below slots, or none
	changed    []uint32 // slots of entries with changedBit, each once
	estimates  estimates
	generation uint32 // of the newest estimate

	wheel            wheel
	usage            usages
	evicted, expired uint64
	own              []ownTokens // since the last TakeOwn

	_ [48]byte // keeps other data off the last cache line, and makes a shard whole cache lines
}

// clear removes all counters. The generation and the usage stay.
func (sh *shard) clear() {
	sh.index = make([]uint32, minIndex)
	sh.chunks = nil
	sh.keys = 0
	sh.slots = 0
	sh.free = none
	sh.changed = nil
	sh.estimates = estimates{}
	sh.wheel.clear()
}

// at returns the entry of a slot. Chunks are slices, because for a pointer to an array Go checks
// for nil by reading the first entry, which is a cache miss.
func (sh *shard) at(slot uint32) *entry { return &sh.chunks[slot/chunkSlots][slot%chunkSlots] }

func tagOf(k limit.Key) uint32 { return uint32(k.Lo>>32) & tagMask }

// lookup returns the slot and the entry of a key, or none and nil.
func (sh *shard) lookup(k limit.Key) (uint32, *entry) {
	mask := uint32(len(sh.index) - 1)
	tag := tagOf(k)
	for i := uint32(k.Lo) & mask; ; i = (i + 1) & mask {
		word := sh.index[i]
		if word == 0 {
			return none, nil
		}
		if word&tagMask == tag {
			slot := word&^tagMask - 1
			if e := sh.at(slot); e.key == k {
				return slot, e
			}
		}
	}
}

// fits reports whether an index has room for a number of keys. At most three quarters are used.
func fits(keys, index int) bool { return 4*keys <= 3*index }

// insert adds a counter. The key must not exist, and the shard must have room.
func (sh *shard) insert(k limit.Key, ref Ref) (slot uint32, e *entry) {
	if !fits(sh.keys+1, len(sh.index)) {
		sh.rebuild(2 * len(sh.index))
	}
	slot = sh.free
	if slot == none {
		slot = sh.slots
		sh.slots++
		if int(slot) == len(sh.chunks)*chunkSlots {
			sh.chunks = append(sh.chunks, make([]entry, chunkSlots))
		}
	} else {
		sh.free = sh.at(slot).next
	}
	e = sh.at(slot)
	*e = entry{key: k, meter: e.meter&changedBit | uint32(ref), next: none, prev: none}
	sh.link(k, slot)
	sh.keys++
	sh.usage.of(ref).Active++
	return slot, e
}

// link adds a slot to the index.
func (sh *shard) link(k limit.Key, slot uint32) {
	mask := uint32(len(sh.index) - 1)
	i := uint32(k.Lo) & mask
	for sh.index[i] != 0 {
		i = (i + 1) & mask
	}
	sh.index[i] = tagOf(k) | (slot + 1)
}

// remove removes the counter in a slot. It must not be in the timer wheel any more.
func (sh *shard) remove(slot uint32) {
	e := sh.at(slot)
	sh.unlink(e.key, slot)
	sh.usage.of(e.ref()).Active--
	*e = entry{meter: e.meter & changedBit, next: sh.free, prev: none}
	sh.free = slot
	sh.keys--
}

// unlink removes a slot from the index. It moves later words into the gap, so that each can still
// be found from where its key begins.
func (sh *shard) unlink(k limit.Key, slot uint32) {
	mask := uint32(len(sh.index) - 1)
	gap := uint32(k.Lo) & mask
	for sh.index[gap]&^tagMask != slot+1 {
		gap = (gap + 1) & mask
	}
	for i := (gap + 1) & mask; sh.index[i] != 0; i = (i + 1) & mask {
		start := uint32(sh.at(sh.index[i]&^tagMask-1).key.Lo) & mask
		if (i-start)&mask >= (i-gap)&mask {
			sh.index[gap] = sh.index[i]
			gap = i
		}
	}
	sh.index[gap] = 0
}

// rebuild replaces the index by one of another size. It reads the entries in the order of memory,
// which is several times as fast as the order of the index.
func (sh *shard) rebuild(size int) {
	sh.index = make([]uint32, size)
	for slot := range sh.slots {
		if e := sh.at(slot); !e.key.IsZero() {
			sh.link(e.key, slot)
		}
	}
}

// bytes returns the memory of the shard.
func (sh *shard) bytes() int64 {
	return int64(shardSize+len(sh.chunks)*chunkSlots*entrySize+cap(sh.chunks)*chunkHeader+
		len(sh.index)*wordSize+cap(sh.changed)*wordSize) + sh.usage.bytes()
}
