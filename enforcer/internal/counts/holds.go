package counts

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// holdTime is longer than any hold lasts without a change.
const holdTime = 25 * limit.Hour

// holds has the stored holds in the form of the file: a checksum, the time of the change, and the
// value of hold.Node.TakeChanges.
type holds struct {
	values map[limit.Key][]byte

	// changed has the holds that the file lacks, or must lose. The value tells whether the file may have the hold.
	changed map[limit.Key]bool
}

func newHolds() holds { return holds{map[limit.Key][]byte{}, map[limit.Key]bool{}} }

func holdKey(k limit.Key) []byte { return wire.AppendKey(nil, k) }

func (s countContent) loadHold(key, value []byte) error {
	if _, _, err := unseal(value); err != nil || len(key) != wire.KeySize {
		return errChecksum
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	k := limit.Key{Hi: binary.BigEndian.Uint64(key), Lo: binary.BigEndian.Uint64(key[8:])}
	if _, newer := s.holds.changed[k]; !newer {
		s.holds.values[k] = slices.Clone(value)
	}
	return nil
}

// AddHolds notes what the engine has listed since the last call.
func (s *Store) AddHolds(now limit.Instant, take func(limit.Instant, func(hold.ID, []byte))) {
	s.mu.Lock()
	defer s.mu.Unlock()
	take(now, func(id hold.ID, value []byte) {
		if value != nil {
			value = seal(append(newValue(uint64(now), 0), value...))
		}
		s.holds.set(limit.Key(id), value)
	})
}

// set changes a hold. A nil value deletes it.
func (h *holds) set(k limit.Key, value []byte) {
	inFile, changed := h.changed[k]
	if !changed {
		inFile = h.values[k] != nil
	}
	if h.values[k], h.changed[k] = value, inFile; value == nil {
		delete(h.values, k)
		if !inFile { // so that changed does not grow while the disk fails
			delete(h.changed, k)
		}
	}
}

// dropHolds deletes the holds of the previous run, because the pool has kept them. This enforcer would
// miss their end, and revive them after a later restart of the pool.
func (s *Store) dropHolds() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.holds.values {
		s.holds.set(k, nil)
	}
}

// EachHold calls f for each hold in the order of their IDs, with its time and the value of hold.Node.TakeChanges.
func (s *Store) EachHold(f func(at limit.Instant, value []byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range slices.SortedFunc(maps.Keys(s.holds.values), record.CompareKeys) {
		if at, value, err := unseal(s.holds.values[k]); err == nil {
			f(limit.Instant(at), value)
		}
	}
}

// pending returns the holds to write. A nil value deletes one. With all, it includes those that have not changed.
func (h *holds) pending(all bool) map[limit.Key][]byte {
	pending := map[limit.Key][]byte{}
	if all {
		maps.Copy(pending, h.values)
	}
	for k := range h.changed {
		pending[k], h.changed[k] = h.values[k], true
	}
	return pending
}

// stored notes that the file has the result of pending.
func (h *holds) stored(written map[limit.Key][]byte) {
	for k, value := range written {
		if bytes.Equal(value, h.values[k]) {
			delete(h.changed, k)
		}
	}
}
