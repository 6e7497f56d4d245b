package counts

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A part of the records is a part of the file.
var _ [partCount]struct{} = [record.Parts]struct{}{}

// origin is what a file says about itself. In the file it is a value with the time of the write as its
// number. Then come id, and each limit of imported with its time, all in 8 bytes.
type origin struct {
	writtenAt limit.Instant
	id        uint64 // of countsFile, for record.Node.Import

	// imported has the time of the newest count of each limit that the records contain.
	imported map[uint64]limit.Instant
}

func (o *origin) encode() []byte {
	b := binary.BigEndian.AppendUint64(newValue(uint64(o.writtenAt)), o.id)
	for _, id := range slices.Sorted(maps.Keys(o.imported)) {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id), uint64(o.imported[id]))
	}
	return seal(b)
}

// decodeOrigin returns an empty origin for a damaged value. That only repeats imports.
func decodeOrigin(value []byte) origin {
	o := origin{imported: map[uint64]limit.Instant{}}
	at, b, err := unseal(value)
	if err != nil || len(b)%16 != 8 {
		return o
	}
	o.writtenAt = limit.Instant(at)
	o.id = binary.BigEndian.Uint64(b)
	for b = b[8:]; len(b) > 0; b = b[16:] {
		o.imported[binary.BigEndian.Uint64(b)] = limit.Instant(binary.BigEndian.Uint64(b[8:]))
	}
	return o
}

// takeOrigin returns the origin for a write, and whether it is a reason for one. The caller holds mu.
func (s *Store) takeOrigin(now limit.Instant) (value []byte, changed bool) {
	if s.origin.writtenAt.Sub(now) > clock.Tolerance { // the clock was ahead, and that time would hide its next leap
		s.origin.writtenAt = now
		s.originChanged = true
	}
	s.origin.writtenAt = max(s.origin.writtenAt, now)
	changed = s.originChanged
	s.originChanged = false
	return s.origin.encode(), changed
}

// rereadRecords reads an overflowing file again, once the engine has policies. The file also has records that were evicted
// before the restart, and only the policies say which limits must give way.
func (s *Store) rereadRecords(now limit.Instant) {
	if !s.overflowed.Load() || s.engine.Snapshot() == nil {
		return
	}
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	s.overflowed.Store(false)
	if !s.closed {
		s.records.loaded = false
		s.records.attach(now, s.keys)
	}
}

// recordContent is the content of recordsFile. The engine has the only copy in memory.
type recordContent struct{ *Store }

func (s recordContent) read(now limit.Instant, f file, _ *meta) (position, error) {
	return readLog(f, plainLog, func(value []byte, wanted func(part int) bool) (err error) {
		switch {
		case !s.running:
			err = s.engine.Records().LoadParts(now, value, wanted)
		case s.current():
			_, err = s.engine.Records().Restore(now, value)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil
	})
}

func (recordContent) hasUsage(now limit.Instant, f file) (found bool) {
	_, _ = readLog(f, plainLog, func(value []byte, _ func(int) bool) (err error) { // the readable part decides
		if !found {
			found, err = record.HasUsage(now, value)
		}
		return err
	})
	return found
}

func (s recordContent) takeChanges(now limit.Instant, b *batch) (changed bool) {
	seed := s.engine.Seed()
	s.mu.Lock() // before the rows, so that the batch has all rows of the imports that it names
	b.origin, changed = s.takeOrigin(now)
	agreed := s.seed != gossip.Seed{}
	s.mu.Unlock()
	if log := s.engine.Records().AppendChanges(newValue(b.number)); len(log) > headerSize {
		b.log = seal(log)
	}
	if agreed || s.len() > 0 { // else the seed is only this node's proposal
		b.seed = seed
	}
	return changed || b.log != nil
}

func (recordContent) stored(*batch) {}

func (s recordContent) appendPart(_ limit.Instant, b []byte, part int) []byte {
	return s.engine.Records().AppendPart(b, part)
}

// current is false from the moment when the engine begins to clear its records. So a batch with a mixture of
// two seeds, or with emptied parts, is never written.
func (s recordContent) current() bool { return s.follows() }

func (s recordContent) writable() bool { return !s.overflowed.Load() }

func (s recordContent) len() int { return s.engine.Records().Len() }
