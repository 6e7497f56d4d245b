package counts

import (
	"bytes"
	"errors"
	"io"
	"os"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file is about what other processes do to a folder: a predecessor that still runs has the locks of its files, and an
// operator may delete or replace them.

// errLocked means that another process has a file open.
var errLocked = errors.New("another process uses")

// copyAttempts is how often a locked file is copied, if it changes each time. The enforcer then starts without its counts.
const copyAttempts = 5

// openCopy opens a copy of a file that is locked. So an enforcer that starts beside its predecessor has the same hash seed, and
// nearly all counts. It merges the rest when it gets the lock, so use this only for content that merges without counting twice.
func (f *logFile) openCopy() {
	d, ok := f.disk.(folder)
	if !ok || !errors.Is(f.readOnly, errLocked) {
		return
	}
	f.copied = &logFile{disk: copies{d}, name: f.name}
	if err := f.copied.openOnce(); err != nil {
		f.log.Warn("cannot read a copy of the file; its counts apply when the other process has stopped", "file", f.name, "error", err)
		f.closeCopy()
		return
	}
	f.meta = f.copied.meta
	f.judged = f.seed.Value
}

// readCopy gives the content the copy of openCopy, if there is one for the hash seed.
func (f *logFile) readCopy(now limit.Instant, keys [16]byte) {
	if c := f.copied; c != nil && c.seed.Value == keys {
		_, _ = f.content.read(now, c.file, &c.meta) // damage is reported when the file itself is read
	}
	f.closeCopy()
}

func (f *logFile) closeCopy() {
	if f.copied != nil {
		_ = f.copied.close() // it was only read
		f.copied = nil
	}
}

// copies is a folder that opens a temporary copy of each file.
type copies struct{ folder }

func (d copies) open(name string) (file, error) {
	temporary, err := os.CreateTemp(string(d.folder), name+".copy-")
	if err != nil {
		return nil, err
	}
	defer func() {
		_ = temporary.Close()           // bbolt has opened it again
		_ = os.Remove(temporary.Name()) // an open file stays readable
	}()
	for range copyAttempts {
		before := stampOf(d.path(name))
		if err := copyFile(temporary, d.path(name)); err != nil {
			return nil, err
		}
		if stampOf(d.path(name)).equal(before) {
			f := &boltFile{path: temporary.Name()}
			if err := f.open(true); err != nil {
				return nil, err
			}
			return f, nil
		}
	}
	return nil, errors.New("it changes faster than it can be copied")
}

func copyFile(to *os.File, path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }() // it was only read
	_, err = io.Copy(io.NewOffsetWriter(to, 0), from)
	return err
}

// stamp identifies a file and its last transaction. It is zero for a file that cannot be read.
type stamp struct {
	info os.FileInfo
	head []byte // each transaction of bbolt changes one of the first two pages
}

func stampOf(path string) stamp {
	f, err := os.Open(path)
	if err != nil {
		return stamp{}
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return stamp{}
	}
	head := make([]byte, 2*os.Getpagesize())
	size, _ := f.ReadAt(head, 0) // a shorter file has another stamp
	return stamp{info, head[:size]}
}

func (s stamp) equal(o stamp) bool { return os.SameFile(s.info, o.info) && bytes.Equal(s.head, o.head) }

func (f *boltFile) noteOwnChange() {
	f.stamp = stampOf(f.path)
	f.origin = f.readOrigin()
}

// readOrigin returns the value under originKey, which has the time of the last write. It is nil after an error.
func (f *boltFile) readOrigin() (origin []byte) {
	if f.db == nil || f.damaged {
		return nil
	}
	_ = f.each(metaBucket, func(key, value []byte) {
		if string(key) == originKey {
			origin = bytes.Clone(value)
		}
	})
	return origin
}

// wasReplaced reports whether someone else has written the file. Two files that have had equally many writes of
// similar sizes can have the same first pages, so the origin counts too.
func (f *boltFile) wasReplaced() bool {
	found := stampOf(f.path)
	if found.info == nil || f.stamp.info == nil {
		return false
	}
	if !found.equal(f.stamp) {
		return true
	}
	origin := f.readOrigin()
	return origin != nil && !bytes.Equal(origin, f.origin) // the next write meets any damage
}

// closeIfChanged closes a file that someone else has deleted or replaced, so that the next attach opens what is there now.
func (f *logFile) closeIfChanged(now limit.Instant) {
	open, ok := f.file.(*boltFile)
	if !ok {
		return
	}
	switch {
	case !f.disk.exists(f.name):
		f.log.Warn("a file with counts was deleted; the enforcer writes a new one", "file", open.path)
	case open.wasReplaced():
		f.log.Warn("a file with counts was replaced; the enforcer reads it", "file", open.path)
		f.loaded = false
		f.judged = [16]byte{}
		f.replacement = &replacement{path: open.path, wholeAt: now.Add(copyPause)}
	default:
		return
	}
	_ = f.close() // the content is in memory
}

// copyPause is how long a replaced file must stay as it is before it is read. Smaller: a slow copy seems damaged.
const copyPause = 2 * limit.Second

// replacement is a file that someone else has written, and may still be writing.
type replacement struct {
	path    string
	changed time.Time // its modification time at the last look
	wholeAt limit.Instant
}

// isUnderWay reports whether the file has changed within copyPause. R may be nil.
func (r *replacement) isUnderWay(now limit.Instant) bool {
	if r == nil {
		return false
	}
	if info, err := os.Stat(r.path); err == nil && !info.ModTime().Equal(r.changed) {
		r.changed = info.ModTime()
		r.wholeAt = now.Add(copyPause)
	}
	return now < r.wholeAt
}

// emptyFiles returns the names of the files that have no bytes. bbolt never leaves one like that.
func (d folder) emptyFiles() (names []string) {
	for _, name := range []string{countsFile, recordsFile, hitsFile} {
		if info, err := os.Stat(d.path(name)); err == nil && info.Size() == 0 {
			names = append(names, name)
		}
	}
	return names
}
