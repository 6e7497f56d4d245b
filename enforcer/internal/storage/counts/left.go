package counts

import (
	"crypto/rand"
	"errors"
	"os"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file keeps the counts of an enforcer that stops before it has got the locks of its folder, as in an aborted deployment.
// It leaves them in a file of the same format, which the enforcer with the locks merges and deletes.

// The names of such files are a prefix, the name of the locked file, and a random text.
const leftPrefix, unfinishedPrefix, unusablePrefix = "left-", "unfinished-", "unusable-"

// leaveForOthers writes all content to a new file, if another process has the lock of this one, or is replacing it.
func (f *logFile) leaveForOthers(now limit.Instant, keys [16]byte) {
	isTaken := f.file == nil && (errors.Is(f.readOnly, errLocked) || f.replacement.isUnderWay(now))
	if !isTaken || f.content.len() == 0 {
		return
	}
	name := f.name + "-" + rand.Text()
	left := logFile{disk: f.disk, name: unfinishedPrefix + name, in: f.in, log: f.log, content: f.content, loaded: true}
	left.write(now, keys)
	if err := errors.Join(left.close(), f.disk.rename(left.name, leftPrefix+name)); err != nil {
		f.log.Warn("the counts since the start are lost, unless peers have them", "file", f.name, "error", err)
	} else if left.problem == "" {
		f.log.Info("another process still uses the folder; it gets the counts of this one", "file", leftPrefix+name)
	}
}

// readLeft merges the files that others have left, and returns their names.
func (f *logFile) readLeft(now limit.Instant, keys [16]byte) (names []string) {
	if _, ok := f.disk.(folder); !ok {
		return nil
	}
	for _, name := range f.disk.placesWith(leftPrefix + f.name) {
		left := logFile{disk: f.disk, name: name}
		err := left.openOnce()
		if err == nil && left.seed.Value != keys {
			err = errors.New("it has another hash seed")
		}
		if err == nil {
			_, err = f.content.read(now, left.file, &left.meta)
		}
		_ = left.close() // it was only read
		switch {
		case err == nil:
			names = append(names, name)
		case !errors.Is(err, errLocked):
			err = errors.Join(err, f.disk.rename(name, unusablePrefix+name))
			f.log.Warn("cannot use the counts that another enforcer has left", "moved_to", unusablePrefix+name, "error", err)
		}
	}
	return names
}

// writeWithLeft is write. It also takes over the files that others have left, so use it only for content that merges without
// counting twice.
func (f *logFile) writeWithLeft(now limit.Instant, keys [16]byte) {
	var names []string
	if f.file != nil && f.content.writable() {
		names = f.readLeft(now, keys)
	}
	if len(names) > 0 {
		f.missing = partCount
	}
	f.write(now, keys)
	if d, ok := f.disk.(folder); ok && f.missing == 0 {
		for _, name := range names {
			_ = os.Remove(d.path(name)) // else it is merged again
		}
	}
}
