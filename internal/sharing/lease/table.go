package lease

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/keyindex"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// table stores the values of one shard by key. Its order depends only on the sequence of calls,
// so simulations are repeatable. Values never move: growing copies nothing, and pointers stay
// valid until the value is removed. The zero table is empty.
type table[T any] struct {
	total *atomic.Int64 // number of values in all shards; nil counts nothing

	index  keyindex.Index
	chunks []*[chunkSize]slot[T]
	slots  int      // places used so far, including the free ones
	free   []uint32 // places to reuse

	added int // values since the last sweep
	swept int // place at which the next sweep starts
}

// slot is the place of one value. A free place has a zero key.
type slot[T any] struct {
	key    limit.Key
	memory *memquota.Limit
	value  T
}

func (t *table[T]) len() int { return t.index.Len() }

func (t *table[T]) at(i uint32) *slot[T] { return &t.chunks[i/chunkSize][i%chunkSize] }

func (t *table[T]) keyAt(i int) limit.Key { return t.at(uint32(i)).key }

// find returns the value of a key, or nil.
func (t *table[T]) find(k limit.Key) *T {
	if i := t.index.Find(k, t.keyAt); i >= 0 {
		return &t.at(uint32(i)).value
	}
	return nil
}

// add inserts a zero value for a key that is not in the table yet, and returns a pointer to it. The value counts toward
// part, the memory quota of its limit.
func (t *table[T]) add(k limit.Key, part *memquota.Limit) *T {
	i := uint32(t.slots)
	if n := len(t.free); n > 0 {
		i, t.free = t.free[n-1], t.free[:n-1]
	} else {
		if t.slots%chunkSize == 0 {
			t.chunks = append(t.chunks, new([chunkSize]slot[T]))
		}
		t.slots++
	}
	s := t.at(i)
	s.key = k
	s.memory = part
	t.index.Add(k, int(i))
	part.Add(1)
	t.added++
	t.count(1)
	return &s.value
}

func (t *table[T]) remove(k limit.Key) {
	i := t.index.Find(k, t.keyAt)
	if i < 0 {
		return
	}
	t.index.Remove(k, i)
	s := t.at(uint32(i))
	s.memory.Add(-1)
	*s = slot[T]{}
	t.free = append(t.free, uint32(i))
	t.count(-1)
}

func (t *table[T]) count(n int64) {
	if t.total != nil {
		t.total.Add(n)
	}
}

// clear removes all values.
func (t *table[T]) clear() {
	for i := range uint32(t.slots) {
		if s := t.at(i); !s.key.IsZero() {
			s.memory.Add(-1)
		}
	}
	t.count(-int64(t.len()))
	*t = table[T]{total: t.total}
}

// each calls f for the values in up to count places, starting at index from. It returns the index at which to continue, or 0
// at the end of the table. f may remove the value that it is given.
func (t *table[T]) each(from, count int, f func(*T)) (next int) {
	for i := from; i < t.slots; i++ {
		if i == from+count {
			return i
		}
		if s := t.at(uint32(i)); !s.key.IsZero() {
			f(&s.value)
		}
	}
	return 0
}
