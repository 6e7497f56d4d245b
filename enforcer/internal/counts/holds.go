package counts

import (
	"maps"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// holds has the holds that are in force, in the form of the file: a checksum, the time of the change, and the
// value of hold.Node.TakeChanges.
type holds struct {
	values  map[limit.Key][]byte
	changed map[limit.Key]struct{} // not in the file yet
}

func newHolds() holds { return holds{map[limit.Key][]byte{}, map[limit.Key]struct{}{}} }

// AddHolds notes what the engine has listed since the last call.
func (s *Store) AddHolds(now limit.Instant, take func(limit.Instant, func(hold.ID, []byte))) {
	s.mu.Lock()
	defer s.mu.Unlock()
	take(now, func(id hold.ID, value []byte) {
		k := limit.Key(id)
		s.holds.changed[k] = struct{}{}
		if value == nil {
			delete(s.holds.values, k)
			return
		}
		s.holds.values[k] = seal(append(newValue(uint64(now), 0), value...))
	})
}

// EachHold calls f for each hold in the order of their IDs, with its time and the value of hold.Node.TakeChanges.
func (s *Store) EachHold(f func(at limit.Instant, value []byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range slices.SortedFunc(maps.Keys(s.holds.values), compareKeys) {
		if at, value, err := unseal(s.holds.values[k]); err == nil {
			f(limit.Instant(at), value)
		}
	}
}

// change notes that the file needs the present values of some holds.
func (h *holds) change(some map[limit.Key][]byte) {
	for k := range some {
		h.changed[k] = struct{}{}
	}
}

// takeChanged returns the holds to write. A nil value deletes one.
func (h *holds) takeChanged() map[limit.Key][]byte {
	changed := map[limit.Key][]byte{}
	for k := range h.changed {
		changed[k] = h.values[k]
	}
	clear(h.changed)
	return changed
}

func writeHolds(b *bbolt.Bucket, changed map[limit.Key][]byte) error {
	for k, v := range changed {
		name, err := wire.AppendKey(nil, k), error(nil)
		if v == nil {
			err = b.Delete(name)
		} else {
			err = b.Put(name, v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
