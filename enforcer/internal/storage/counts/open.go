package counts

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// This file opens and reads a logFile, and sets it aside if it is damaged or has another hash seed.

const damagedSuffix, seedInfix = ".damaged", ".seed-"

// lossTime is how long a store reports lost counts. It is long enough for an alert.
const lossTime = limit.Hour

// seedSuffix returns the end of the name of a file that is set aside for a hash seed. It does not reveal the seed.
func seedSuffix(keys [16]byte) string {
	sum := sha256.Sum256(keys[:])
	return fmt.Sprintf("%s%x", seedInfix, sum[:8])
}

// loss describes counts that were set aside. It ends after lossTime, or when their file is removed or used again.
type loss struct {
	file, text string
	until      limit.Instant // 0: not set yet
}

func (f *logFile) expireLosses(now limit.Instant) {
	for i := range f.losses {
		f.losses[i].until = cmp.Or(f.losses[i].until, now.Add(lossTime))
	}
	f.losses = slices.DeleteFunc(f.losses, func(l loss) bool { return now >= l.until || !f.disk.exists(l.file) })
}

// open opens the file, and reads only metaBucket. It replaces a damaged file. After other errors, file is nil.
func (f *logFile) open() {
	err := f.openOnce()
	if errors.Is(err, errDamaged) {
		if !f.abandon(err) {
			return
		}
		err = f.openOnce()
	}
	if err != nil {
		_ = f.close()
		f.fail(err)
	}
}

// openAtStart is open before the engine has a seed. The rules for a start then decide about that of the file.
func (f *logFile) openAtStart() {
	f.open()
	f.judged = f.seed.Value
}

func (f *logFile) openOnce() error {
	f.meta = meta{}
	f.position = position{}
	f.counters = 0
	f.file, f.readOnly = f.disk.open(f.name)
	if f.file == nil {
		return f.readOnly
	}
	return f.file.each(metaBucket, func(key, value []byte) {
		switch string(key) {
		case seedKey:
			f.seed = decodeSeed(value)
		case originKey:
			f.origin = slices.Clone(value)
		case enforcersKey:
			n, size := binary.Uvarint(value)
			f.enforcers = int(min(n, math.MaxInt32))
			f.outlived = size > 0 && size < len(value) && value[size] == outlivedMark
		}
	})
}

// attach makes the file the one for a hash seed, and loads it. Afterwards file is nil unless it can be written.
func (f *logFile) attach(now limit.Instant, keys [16]byte) {
	isUndecided := f.foreign != (gossip.Seed{}) && f.foreign.Value != keys
	if isUndecided || f.file == nil && f.replacement.isUnderWay(now) {
		return
	}
	f.foreign = gossip.Seed{}
	if f.file == nil {
		f.open()
	}
	if f.file != nil && f.seed != (gossip.Seed{}) && f.seed.Value != keys {
		f.meetOtherSeed(now)
	}
	if f.file != nil && f.seed == (gossip.Seed{}) {
		f.resume(keys)
	}
	if f.file == nil {
		return
	}
	f.judged = keys
	if !f.readShared(now, keys) {
		return
	}
	if f.loaded || f.content.len() > 0 {
		f.missing = partCount
	}
	if err := f.read(now); err != nil && f.abandon(err) {
		f.open()
		f.missing = partCount
	}
	f.loaded = true
	switch {
	case f.file == nil:
	case f.readOnly != nil:
		_ = f.close()
		f.fail(f.readOnly)
	case f.used:
		if err := f.file.release(); err != nil {
			f.file = nil
			f.fail(err)
		}
	}
}

// meetOtherSeed sets a file with other keys aside. If it has usage that the pool has not seen yet, the Store has to decide first.
func (f *logFile) meetOtherSeed(now limit.Instant) {
	switch {
	case f.seed.Value == f.judged:
		f.counters = 1 // it is not read, so it may have counts
	case f.content.hasUsage(now, f.file):
		f.foreign = f.seed
		_ = f.close() // it was only read
		return
	}
	f.used = true
	f.leave(now, f.seed.Value, false)
}

// readShared loads the files of other enforcers, unless the content has them. After an error, it closes the file.
func (f *logFile) readShared(now limit.Instant, keys [16]byte) (ok bool) {
	if f.loaded {
		return true
	}
	damaged, err := f.disk.shared(keys, func(other file, m *meta) error {
		_, err := f.content.read(now, other, m)
		return err
	})
	for _, place := range damaged {
		f.noteDamage(place, errDamaged)
	}
	if err != nil {
		_ = f.close()
		f.fail(err)
	}
	return err == nil
}

// read loads the content, unless it already has the file. After an error, it has all that was readable.
func (f *logFile) read(now limit.Instant) (err error) {
	if f.loaded {
		f.position, err = readLog(f.file, f.in, func([]byte, func(int) bool) error { return nil })
	} else {
		f.position, err = f.content.read(now, f.file, &f.meta)
	}
	f.counters = f.content.len()
	f.next = slices.Index(f.parts[:], slices.Min(f.parts[:]))
	f.used = f.used || f.counters > 0
	if f.used {
		f.untidy = partCount
	}
	return err
}

// abandon sets a file aside that could not be read completely, and reports whether it did.
func (f *logFile) abandon(damage error) bool {
	name, ok := f.setAside(damagedSuffix)
	if ok {
		f.noteDamage(name, damage)
	}
	return ok
}

func (f *logFile) noteDamage(place string, damage error) {
	f.log.Warn("a file with counts is damaged; the enforcer keeps what is readable, and begins a new file", "file", f.name, "moved_to", place, "error", damage)
	f.losses = append(f.losses, loss{file: place, text: fmt.Sprintf("a file was damaged, and is now %s", place)})
}

func (f *logFile) noteEmptied() {
	text := f.name + " was empty at the start, so its counts are lost unless other enforcers have them"
	f.log.Warn(text + ": if you have a backup, restore it with kubectl sluice restore")
	f.losses = append(f.losses, loss{file: f.name, text: text})
}

// leave begins a new file, because the pool no longer has the hash seed of this one. If an operator has requested
// that, the counts are not reported as lost.
func (f *logFile) leave(now limit.Instant, keys [16]byte, requested bool) {
	f.closeIfChanged(now) // a peer may have noticed the same restore first
	f.closeSubstitute()
	if f.file == nil {
		return // attach sees the seed in the file
	}
	f.seed = (gossip.Seed{})
	if !f.used {
		return
	}
	name, ok := f.setAside(seedSuffix(keys))
	if !ok {
		return
	}
	if requested {
		f.log.Info("the pool has taken the hash seed of a backup or of stored counts; its counts so far are set aside", "file", f.name, "moved_to", name)
	} else if f.counters > 0 {
		f.log.Warn("the pool has another hash seed, so the stored counts no longer apply; they are set aside", "file", f.name, "moved_to", name)
		f.losses = append(f.losses, loss{file: name, text: fmt.Sprintf("the pool has another hash seed; the counts of the earlier one are in %s", name)})
	}
	f.open()
}

// resume replaces the file, which has no counts, by one that was set aside for a hash seed, if there is one.
func (f *logFile) resume(keys [16]byte) {
	earlier := f.disk.earlier(f.name, keys)
	if earlier == "" {
		return
	}
	if err := errors.Join(f.close(), f.disk.rename(earlier, f.name)); err != nil {
		f.fail(err)
		return
	}
	f.log.Info("the pool has returned to an earlier hash seed; its stored counts apply again", "file", earlier)
	f.loaded = false
	f.open()
}

// setAside closes the file, and gives it a name that no other file has.
func (f *logFile) setAside(suffix string) (name string, ok bool) {
	_ = f.close() // it is not written again
	name, err := f.disk.setAside(f.name, suffix)
	if err != nil {
		f.fail(err)
	}
	return name, err == nil
}
