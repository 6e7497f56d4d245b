package record

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/keyindex"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// Most clients of a quota are quiet most of the time. So a record is an object only while something happens to it. Otherwise
// it is packed: about 25 bytes for each entry, in memory without pointers, which the garbage collector does not read.
//
// A pointer to a record is valid until the record is packed, because another one then reuses its memory. A record that is in
// any queue is never packed, see record.atRest.

// store has the records of one shard. The zero value is empty.
type store struct {
	slots []slot // in an order that makes simulations repeatable
	index keyindex.Index

	unpacked []*record
	packed   packedRecords

	peeked record // see peek

	// To use again. The sweep drops those that are left.
	spare           []*record
	spareActivities []*activity
}

// slot is an element of a shard's table: the key of a record, and where the record is stored. It has nothing to do with the
// slots of requests in flight.
type slot struct {
	key   limit.Key
	place uint32 // position in store.packed, or with isUnpacked in store.unpacked

	// The rest is valid only for a packed record. It lets the sweep and eviction skip the record without unpacking it.
	rule        uint32 // number of one of its rules, see packedRecords.rules
	checkSecond uint32 // record.checkAt, rounded down
	epoch       uint32
}

const isUnpacked = 1 << 31

func (s *store) len() int { return len(s.slots) }

func (s *store) keyAt(i int) limit.Key { return s.slots[i].key }

// slotOf returns the position of a key's record in the store, or -1 if there is none.
func (s *store) slotOf(key limit.Key) int { return s.index.Find(key, s.keyAt) }

// find returns the record of a key, or nil. It unpacks the record, so the caller may change it.
func (s *store) find(key limit.Key) *record {
	i := s.slotOf(key)
	if i < 0 {
		return nil
	}
	return s.unpack(i)
}

// look returns the record of a key for reading only, or nil. A packed record stays packed: the result is then a copy, which
// the next look or peek overwrites.
func (s *store) look(key limit.Key) *record {
	i := s.slotOf(key)
	if i < 0 {
		return nil
	}
	return s.peek(i)
}

// active returns the record of a key if it is active, that is, in use or being sent. Otherwise it returns nil.
func (s *store) active(key limit.Key) *record {
	i := s.slotOf(key)
	if i < 0 {
		return nil
	}
	if r := s.unpackedAt(i); r != nil && r.activity != nil {
		return r
	}
	return nil
}

// unpackedAt returns the record at position i, or nil if it is packed.
func (s *store) unpackedAt(i int) *record {
	if place := s.slots[i].place; place&isUnpacked != 0 {
		return s.unpacked[place&^isUnpacked]
	}
	return nil
}

// peek returns the record at position i for reading only. For a packed record it is a copy, which the next call overwrites.
func (s *store) peek(i int) *record {
	if r := s.unpackedAt(i); r != nil {
		return r
	}
	s.read(i, &s.peeked)
	return &s.peeked
}

// unpack returns the record at position i as an object that the caller may change, and unpacks it if necessary.
func (s *store) unpack(i int) *record {
	if r := s.unpackedAt(i); r != nil {
		return r
	}
	r := s.newRecord()
	s.read(i, r)
	r.gap = s.packed.free(s.slots[i].place)
	s.listUnpacked(r)
	return r
}

// read decodes the packed record at position i into r.
func (s *store) read(i int, r *record) {
	slot := &s.slots[i]
	r.key = slot.key
	r.index = int32(i)
	r.memory = s.memoryAt(i)
	r.checkAt = startOf(slot.checkSecond)
	r.epoch = slot.epoch
	s.packed.read(slot.place, r)
}

// secondOf returns the whole seconds since 1970, or the nearest number that fits.
func secondOf(t limit.Instant) uint32 {
	return uint32(min(max(0, limit.Span(t)/limit.Second), math.MaxUint32))
}

// startOf converts whole seconds since 1970 to an Instant.
func startOf(second uint32) limit.Instant { return limit.Instant(limit.Span(second) * limit.Second) }

// memoryAt returns the memory quota that the record at position i counts against.
func (s *store) memoryAt(i int) *memquota.Limit {
	if r := s.unpackedAt(i); r != nil {
		return r.memory
	}
	return s.packed.rules.items[s.slots[i].rule].key.memory
}

// lastCheck returns when the sweep must next check the record at position i, and the epoch of the last stable view in which
// it did. It does not unpack the record.
func (s *store) lastCheck(i int) (checkAt limit.Instant, epoch uint32) {
	if r := s.unpackedAt(i); r != nil {
		return r.checkAt, r.epoch
	}
	return startOf(s.slots[i].checkSecond), s.slots[i].epoch
}

// atRest reports whether a record can be packed to save memory: it has entries, is not in use, and is not waiting to be stored
// or to have its holds counted.
func (r *record) atRest() bool {
	isListed := r.holding || r.unsaved || r.unexported
	return r.index >= 0 && len(r.entries) > 0 && r.activity == nil && !isListed
}

// pack encodes a record as bytes to save memory, unless it is empty, in use, or waiting to be stored or to have its holds
// counted. The caller must not use r afterwards, because another record may reuse the object.
func (s *store) pack(r *record) {
	if !r.atRest() {
		return
	}
	slot := &s.slots[r.index]
	place, rule := s.packed.add(r, s.slots)
	s.unlistUnpacked(r)
	slot.place = place
	slot.rule = rule
	slot.checkSecond = secondOf(r.checkAt)
	slot.epoch = r.epoch
	if cap(r.entries) <= crowdedEntries {
		s.spare = append(s.spare, r)
	}
}

// newRecord returns an empty record.
func (s *store) newRecord() *record {
	last := len(s.spare) - 1
	if last < 0 {
		return new(record)
	}
	r := s.spare[last]
	s.spare[last] = nil
	s.spare = s.spare[:last]
	*r = record{entries: r.entries[:0], grants: r.grants[:0]}
	return r
}

// newActivity returns a zeroed activity: the extra state that a record needs while it is in use or being sent. It reuses a
// spare object if there is one.
func (s *store) newActivity() *activity {
	last := len(s.spareActivities) - 1
	if last < 0 {
		return new(activity)
	}
	a := s.spareActivities[last]
	s.spareActivities = s.spareActivities[:last]
	return a
}

// dropActivity takes from an idle record the state that it needed while in use, and keeps that memory for reuse.
func (s *store) dropActivity(r *record) {
	*r.activity = activity{}
	s.spareActivities = append(s.spareActivities, r.activity)
	r.activity = nil
}

func (s *store) listUnpacked(r *record) {
	s.slots[r.index].place = isUnpacked | uint32(len(s.unpacked))
	s.unpacked = append(s.unpacked, r)
}

// unlistUnpacked removes r from s.unpacked, and fills the gap with the last record of that list.
func (s *store) unlistUnpacked(r *record) {
	place := s.slots[r.index].place
	last := len(s.unpacked) - 1
	moved := s.unpacked[last]
	s.unpacked[place&^isUnpacked] = moved
	s.slots[moved.index].place = place
	s.unpacked[last] = nil
	s.unpacked = s.unpacked[:last]
}

// add creates and returns an empty record for a key that is not in the store yet. part is the memory quota of its limit.
func (s *store) add(key limit.Key, part *memquota.Limit) *record {
	r := s.newRecord()
	r.key = key
	r.memory = part
	r.index = int32(len(s.slots))
	s.index.Add(key, len(s.slots))
	s.slots = append(s.slots, slot{key: key})
	s.listUnpacked(r)
	return r
}

// delete removes an unpacked record, and fills its position with the last record. The object is not reused, because a queue
// may still point to it.
func (s *store) delete(r *record) {
	s.unlistUnpacked(r)
	s.index.Remove(r.key, int(r.index))
	last := len(s.slots) - 1
	if i := int(r.index); i != last {
		s.index.Move(s.keyAt(last), last, i)
		s.slots[i] = s.slots[last]
		if moved := s.unpackedAt(i); moved != nil {
			moved.index = r.index
		}
	}
	s.slots = s.slots[:last]
	r.index = -1
	r.entries = nil
}
