package counts

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file opens and reads a logFile, and sets it aside if it is damaged or has another hash seed.

const damagedSuffix = ".damaged"

// lossTime is how long a store reports lost counts. It is long enough for an alert.
const lossTime = limit.Hour

// seedSuffix returns the end of the name of a file that is set aside for a hash seed. It does not reveal the seed.
func seedSuffix(keys [16]byte) string {
	sum := sha256.Sum256(keys[:])
	return fmt.Sprintf(".seed-%x", sum[:8])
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

func (f *logFile) openOnce() error {
	f.seed, f.origin, f.used, f.counters, f.lastWrite, f.partWrites = gossip.Seed{}, nil, false, 0, 0, [partCount]uint64{}
	if f.file, f.readOnly = f.disk.open(f.name); f.file == nil {
		return f.readOnly
	}
	return f.file.each(metaBucket, func(key, value []byte) {
		switch string(key) {
		case seedKey:
			f.seed = decodeSeed(value)
		case originKey:
			f.origin = slices.Clone(value)
		}
	})
}

// attach makes the file the one for a hash seed, and loads it. Afterwards file is nil unless it can be written.
func (f *logFile) attach(now limit.Instant, keys [16]byte) {
	if f.file == nil {
		f.open()
	}
	if f.file != nil && f.seed != (gossip.Seed{}) && f.seed.Value != keys {
		f.used, f.counters = true, 1 // it is not read, so it may have counts
		f.leave(f.seed.Value, false)
	}
	if f.file != nil && f.seed == (gossip.Seed{}) {
		f.resume(keys)
	}
	if f.file == nil {
		return
	}
	if f.loaded || f.content.len() > 0 {
		f.missing = partCount
	}
	if err := f.read(now); errors.Is(err, errGivenUp) {
		f.failWrite(now, err)
	} else if err != nil && f.abandon(err) {
		f.open()
		f.missing = partCount
	}
	switch f.loaded = true; {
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

// read loads the content, unless it already has the file. After an error, it has all that was readable.
func (f *logFile) read(now limit.Instant) error {
	var damage error
	load := func(value []byte, wanted func(write uint64, part int) bool) uint64 {
		write, rest, err := unseal(value)
		if f.used = f.used || len(rest) > 0; err == nil && !f.loaded {
			err = f.content.load(now, rest, func(part int) bool { return wanted(write, part) })
		}
		f.lastWrite, damage = max(f.lastWrite, write), cmp.Or(damage, err)
		return write
	}
	holdsErr := f.file.each(holdsBucket, func(key, value []byte) {
		if f.used = true; !f.loaded {
			damage = cmp.Or(damage, f.content.loadHold(key, value))
		}
	})
	partsErr := f.file.each(partsBucket, func(key, value []byte) {
		if len(key) != 1 {
			damage = errDamaged
			return
		}
		f.partWrites[key[0]] = load(value, func(uint64, int) bool { return true })
	})
	logErr := f.file.each(logBucket, func(key, value []byte) {
		if write := load(value, func(write uint64, part int) bool { return write > f.partWrites[part] }); len(key) != 8 || binary.BigEndian.Uint64(key) != write {
			damage = cmp.Or(damage, errDamaged)
		}
	})
	if f.counters, f.next = f.content.len(), slices.Index(f.partWrites[:], slices.Min(f.partWrites[:])); f.used {
		f.untidy = partCount
	}
	return cmp.Or(holdsErr, partsErr, logErr, damage)
}

// abandon sets a file aside that could not be read completely, and reports whether it did.
func (f *logFile) abandon(damage error) bool {
	name, ok := f.setAside(damagedSuffix)
	if ok {
		f.log.Warn("a file with counts is damaged; the enforcer keeps what is readable, and begins a new file", "file", f.name, "moved_to", name, "error", damage)
		f.losses = append(f.losses, loss{file: name, text: fmt.Sprintf("a file was damaged, and is now %s", name)})
	}
	return ok
}

// leave begins a new file, because the pool no longer has the hash seed of this one. If an operator has requested
// that, the counts are not reported as lost.
func (f *logFile) leave(keys [16]byte, requested bool) {
	if f.file == nil {
		return // attach sees the seed in the file
	}
	if f.seed = (gossip.Seed{}); !f.used {
		return
	}
	name, ok := f.setAside(seedSuffix(keys))
	if !ok {
		return
	}
	if requested {
		f.log.Info("the pool has taken the hash seed of a backup; the earlier counts are set aside", "file", f.name, "moved_to", name)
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
