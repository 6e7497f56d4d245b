package counts

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

const (
	// holdTime is longer than any hold lasts without a change.
	holdTime = 25 * limit.Hour

	// newHoldDelay is how long a new hold stays out of the file. If a crash loses the end of a stored slot, no caller returns
	// that slot again. With short requests, that would be every slot of a busy limit. A hold that is due causes a write of its
	// own, so it still reaches the file within half a second.
	newHoldDelay = writeInterval
)

// holds has the stored holds in the form of the file: a checksum, the time of the change, and the
// value of hold.Node.TakeChanges.
type holds struct {
	values map[limit.Key][]byte

	// changed has the holds that the file lacks, or must lose.
	changed map[limit.Key]holdChange

	found  []storedHold  // in files, since the last merge
	seenAt limit.Instant // of the last write with any holds
}

type holdChange struct {
	inFile bool          // the file may have the hold
	dueAt  limit.Instant // no earlier write includes the change
}

func newHolds() holds {
	return holds{values: map[limit.Key][]byte{}, changed: map[limit.Key]holdChange{}}
}

func holdKey(k limit.Key) []byte { return wire.AppendKey(nil, k) }

type storedHold struct {
	key   limit.Key
	value []byte
}

func readHolds(f file) (found []storedHold, err error) {
	var damage error
	err = f.each(holdsBucket, func(key, value []byte) {
		if _, _, err := unseal(value); err != nil || len(key) != wire.KeySize {
			damage = errChecksum
		} else {
			found = append(found, storedHold{keyOf(key), slices.Clone(value)})
		}
	})
	return found, cmp.Or(err, damage)
}

// add notes the holds of a file for mergeHolds. Own says that it is the file of this enforcer.
func (h *holds) add(found []storedHold, own bool) {
	h.found = append(h.found, found...)
	for _, f := range found {
		if _, newer := h.changed[f.key]; own && !newer {
			h.values[f.key] = f.value
		}
	}
}

// addHolds notes what the engine has listed since the last call.
func (s *Store) addHolds(now limit.Instant, changes []engine.HoldChange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range changes {
		if c.Value != nil {
			c.Value = seal(append(newValue(uint64(now)), c.Value...))
		}
		s.holds.set(now, limit.Key(c.ID), c.Value)
	}
}

// set changes a hold. A nil value deletes it.
func (h *holds) set(now limit.Instant, k limit.Key, value []byte) {
	change, changed := h.changed[k]
	switch {
	case changed:
	case h.values[k] != nil:
		change.inFile = true
	default:
		change.dueAt = now.Add(newHoldDelay)
	}
	h.values[k] = value
	h.changed[k] = change
	if value == nil {
		delete(h.values, k)
		if !change.inFile { // so that changed does not grow while the disk fails
			delete(h.changed, k)
		}
	}
}

// hasDueHolds reports whether a change of a hold should be written now.
func (s *Store) hasDueHolds(now limit.Instant) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, change := range s.holds.changed {
		if change.dueAt <= now {
			return true
		}
	}
	return false
}

// makeHoldsDue makes the next write include all holds, however new they are.
func (s *Store) makeHoldsDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, change := range s.holds.changed {
		s.holds.changed[k] = holdChange{inFile: change.inFile}
	}
}

// mergeHolds gives the engine all holds if the pool has lost them. Otherwise it deletes those of the previous run: this
// enforcer would miss their end, and revive them after a later restart of the pool.
func (s *Store) mergeHolds(now limit.Instant, lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := &s.holds
	all := h.found
	for _, k := range slices.SortedFunc(maps.Keys(h.values), record.CompareKeys) {
		if lost {
			all = append(all, storedHold{k, h.values[k]})
		}
	}
	h.found = nil
	for _, stored := range all {
		at, value, _ := unseal(stored.value) // it was checked
		if !lost && bytes.Equal(h.values[stored.key], stored.value) {
			h.set(now, stored.key, nil)
		} else if lost {
			if err := s.engine.RestoreHold(now, value, max(0, now.Sub(limit.Instant(at)))); err != nil {
				s.log.Warn("a stored hold is lost", "error", err)
			}
		}
	}
}

// pending returns the holds to write. A nil value deletes one. With all, it includes those that have not changed.
func (h *holds) pending(now limit.Instant, all bool) map[limit.Key][]byte {
	pending := map[limit.Key][]byte{}
	if all {
		maps.Copy(pending, h.values)
	}
	for k, change := range h.changed {
		if change.dueAt > now {
			delete(pending, k)
			continue
		}
		pending[k] = h.values[k]
		h.changed[k] = holdChange{inFile: true}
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
