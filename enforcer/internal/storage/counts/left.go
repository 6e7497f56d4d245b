package counts

import (
	"crypto/rand"
	"errors"
	"os"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// An enforcer may end before it has got the locks of its folder, as in an aborted deployment. So while another process has a
// file, the enforcer writes a substitute of the same format. The one with the lock of the real file merges the substitutes that
// are no longer open, and deletes them. That is only for content that merges without counting twice.

// The name of a substitute is leftPrefix, the name of the real file, and a random text.
const leftPrefix, unusablePrefix = "left-", "unusable-"

// writeSubstitute takes the changes of the content while the file cannot be written.
func (f *logFile) writeSubstitute(now limit.Instant, keys [16]byte) {
	isTaken := errors.Is(f.readOnly, errLocked) || f.replacement.isUnderWay(now)
	if f.substitute == nil && f.hasSubstitutes && isTaken {
		name := leftPrefix + f.name + "-" + rand.Text()
		f.substitute = &logFile{disk: f.disk, name: name, in: f.in, log: f.log, content: f.content, retryDelay: f.retryDelay, loaded: true}
	}
	if f.substitute == nil {
		f.content.takeChanges(now, &batch{}) // or their list would grow
		return
	}
	f.substitute.write(now, keys)
}

func (f *logFile) closeSubstitute() {
	if f.substitute != nil {
		_ = f.substitute.close() // each write was complete
		f.substitute = nil
	}
}

// readLeft merges the substitutes that are no longer open, and returns their names.
func (f *logFile) readLeft(now limit.Instant, keys [16]byte) (names []string) {
	if !f.hasSubstitutes {
		return nil
	}
	for _, name := range f.disk.placesWith(leftPrefix + f.name) {
		left := logFile{disk: f.disk, name: name}
		err := left.openOnce()
		switch {
		case err != nil || left.seed == (gossip.Seed{}): // without a seed, it has no counts
		case left.seed.Value != keys:
			err = errors.New("it has another hash seed")
		default:
			_, err = f.content.read(now, left.file, &left.meta)
		}
		_ = left.close() // it was only read
		switch {
		case err == nil:
			names = append(names, name)
		case !errors.Is(err, errLocked):
			err = errors.Join(err, f.disk.rename(name, unusablePrefix+name))
			f.log.Warn("the counts from a time when the file was in use do not apply", "moved_to", unusablePrefix+name, "error", err)
		}
	}
	return names
}

// deleteLeft deletes substitutes whose counts the file now has.
func (f *logFile) deleteLeft(names []string) {
	if d, ok := f.disk.(folder); ok {
		for _, name := range names {
			_ = os.Remove(d.path(name)) // else it is merged again
		}
	}
}
