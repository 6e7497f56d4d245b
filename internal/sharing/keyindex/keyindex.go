// Package keyindex finds the slot that has the key of a counter. The caller keeps the slots, with their keys.
//
// With many clients, a lookup spends its time waiting for memory. An Index usually reads one cache line and then the right slot,
// where a Go map reads three or four. It takes about 13 bytes for each key, and has no pointers.
package keyindex

import "github.com/sluice-dev/sluice/internal/limit"

// Index is a hash table with linear probing. The zero value is empty.
type Index struct {
	entries []entry
	used    int
}

// entry stands for one key. Its hash avoids reading the slots of other keys.
type entry struct {
	hash uint32 // 0 in a free entry
	slot uint32
}

// hashOf is never 0. Keys are secret hashes already, but all keys of a shard share some bits.
func hashOf(key limit.Key) uint32 {
	return uint32((key.Hi^key.Lo)*0x9e3779b97f4a7c15>>32) | 1
}

// Len returns the number of keys.
func (x *Index) Len() int { return x.used }

// Find returns the slot of a key, or -1. KeyAt returns the key in a slot.
func (x *Index) Find(key limit.Key, keyAt func(slot int) limit.Key) int {
	if x.used == 0 {
		return -1
	}
	hash := hashOf(key)
	for p := x.home(hash); x.entries[p].hash != 0; p = x.next(p) {
		if e := x.entries[p]; e.hash == hash && keyAt(int(e.slot)) == key {
			return int(e.slot)
		}
	}
	return -1
}

// Add adds a key that the index does not have.
func (x *Index) Add(key limit.Key, slot int) {
	if 4*x.used >= 3*len(x.entries) {
		x.grow()
	}
	x.insert(entry{hashOf(key), uint32(slot)})
	x.used++
}

// Move changes the slot of a key.
func (x *Index) Move(key limit.Key, from, to int) {
	x.entries[x.position(key, from)].slot = uint32(to)
}

// Remove removes the key in a slot. Later entries close the gap if a search for them would end there.
func (x *Index) Remove(key limit.Key, slot int) {
	gap := x.position(key, slot)
	for p := x.next(gap); x.entries[p].hash != 0; p = x.next(p) {
		if x.distance(x.home(x.entries[p].hash), p) >= x.distance(gap, p) {
			x.entries[gap] = x.entries[p]
			gap = p
		}
	}
	x.entries[gap] = entry{}
	x.used--
}

// grow moves the entries to a table that is half full.
func (x *Index) grow() {
	old := x.entries
	x.entries = make([]entry, max(8, 2*x.used))
	for _, e := range old {
		if e.hash != 0 {
			x.insert(e)
		}
	}
}

func (x *Index) insert(e entry) {
	p := x.home(e.hash)
	for x.entries[p].hash != 0 {
		p = x.next(p)
	}
	x.entries[p] = e
}

// position returns where the entry of a key is. The key must be in that slot.
func (x *Index) position(key limit.Key, slot int) int {
	wanted := entry{hashOf(key), uint32(slot)}
	for p := x.home(wanted.hash); x.entries[p].hash != 0; p = x.next(p) {
		if x.entries[p] == wanted {
			return p
		}
	}
	panic("keyindex: the slot does not have the key")
}

// home returns the position at which the search for a hash begins.
func (x *Index) home(hash uint32) int { return int(uint64(hash) * uint64(len(x.entries)) >> 32) }

func (x *Index) next(position int) int {
	if position+1 == len(x.entries) {
		return 0
	}
	return position + 1
}

// distance returns the number of steps from one position to another.
func (x *Index) distance(from, to int) int {
	if to < from {
		to += len(x.entries)
	}
	return to - from
}
