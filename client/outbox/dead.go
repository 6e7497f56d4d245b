package outbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// DeadLetter is an item that the outbox has given up. With a folder, it survives a restart.
type DeadLetter struct {
	Item
	Reason string    // the first 1,000 characters of the last error
	At     time.Time // when the outbox gave up
}

// ErrNotFound means that no dead letter has an ID.
var ErrNotFound = errors.New("the outbox has no dead letter with this ID")

// DeadLen returns the number of dead letters.
func (b *Outbox) DeadLen() int {
	b.dead.mu.Lock()
	defer b.dead.mu.Unlock()
	return len(b.dead.byID)
}

// DeadLetters returns the dead letters, oldest first. The loop may call Requeue and Discard. A letter
// that cannot be read comes with an error, and has only its ID.
func (b *Outbox) DeadLetters() iter.Seq2[DeadLetter, error] {
	return func(yield func(DeadLetter, error) bool) {
		for _, id := range b.dead.ids() {
			b.dead.mu.Lock()
			r, err := b.dead.read(id)
			b.dead.mu.Unlock()
			letter := DeadLetter{Item{ID: id, Data: r.Data}, r.Reason, r.At}
			if !errors.Is(err, ErrNotFound) && !yield(letter, b.inFolder(err)) {
				return
			}
		}
	}
}

// Requeue moves a dead letter to the end of the outbox. The item keeps its ID. It may exceed
// Options.MaxBytes, because a full outbox can be waiting for room for a dead letter.
func (b *Outbox) Requeue(id string) error {
	b.dead.mu.Lock()
	defer b.dead.mu.Unlock()
	r, err := b.dead.read(id)
	if err == nil {
		err = b.queue.add(Item{ID: id, Data: r.Data}, math.MaxInt64)
	}
	if err == nil {
		err = b.dead.remove(id)
	}
	return b.inFolder(err)
}

// Discard deletes a dead letter.
func (b *Outbox) Discard(id string) error {
	b.dead.mu.Lock()
	defer b.dead.mu.Unlock()
	return b.inFolder(b.dead.remove(id))
}

const (
	deadFolder  = "dead"
	letterFiles = ".letter"

	// blockSize is the unit in which a dead letter counts, in bytes: the space of the smallest file on
	// most disks. It also bounds the number of letters.
	blockSize = 4 << 10
)

var errNoRoom = errors.New("no room for a dead letter")

// deadLetters keeps each dead letter in a file of its own, or in memory.
type deadLetters struct {
	options *Options
	dir     string        // "" without a folder
	removed chan struct{} // has room for one

	mu     sync.Mutex
	closed bool
	byID   map[string]entry
	size   int64  // of all entries
	last   uint64 // number of the newest entry
}

// entry is the place of a dead letter.
type entry struct {
	number uint64 // the name of its file
	size   int64  // in bytes, rounded up to blocks
	line   []byte // only without a folder
}

func entryOf(number uint64, line []byte) entry {
	return entry{number: number, size: (int64(len(line)) + blockSize - 1) / blockSize * blockSize}
}

// openDeadLetters lists the dead letters of a folder that is locked. It renames damaged files.
func openDeadLetters(o *Options) (*deadLetters, error) {
	d := &deadLetters{options: o, removed: make(chan struct{}, 1), byID: map[string]entry{}}
	if o.Dir == "" {
		return d, nil
	}
	d.dir = filepath.Join(o.Dir, deadFolder)
	numbers, err := numberedFiles(d.dir, letterFiles)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, d.last = range numbers {
		path := d.path(d.last)
		line, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		r, err := parseLine(line)
		if err == nil {
			d.set(r.ID, entryOf(d.last, line))
			continue
		}
		o.Log.Error("the outbox skips a damaged dead letter, and keeps a copy", "error", err, "copy", path+damagedFiles)
		if err := os.Rename(path, path+damagedFiles); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func (d *deadLetters) path(number uint64) string { return numberedPath(d.dir, number, letterFiles) }

func (d *deadLetters) set(id string, e entry) {
	d.size += e.size - d.byID[id].size
	d.byID[id] = e
}

// add stores an item, or returns errNoRoom. A single letter always fits. After a crash an item can fail
// a second time, and then replaces its letter.
func (d *deadLetters) add(item Item, reason error) error {
	r := recordOf(&item)
	r.Reason = fmt.Sprintf("%.1000s", reason.Error())
	r.At = time.Now()
	line := appendLine(nil, r)

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return os.ErrClosed
	}
	old := d.byID[item.ID]
	e := entryOf(cmp.Or(old.number, d.last+1), line)
	if others := d.size - old.size; others > 0 && others+e.size > d.options.MaxDeadBytes {
		return errNoRoom
	}
	if d.dir == "" {
		e.line = line
	} else if err := d.write(e.number, line); err != nil {
		return err
	}
	d.last = max(d.last, e.number)
	d.set(item.ID, e)
	return nil
}

// write stores a file under another name first, so that a crash leaves no half letter.
func (d *deadLetters) write(number uint64, line []byte) error {
	if err := makeDir(d.dir, d.options.Sync); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(d.dir, "new"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(line); err == nil && d.options.Sync {
		err = syncFile(f)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), d.path(number)); err != nil || !d.options.Sync {
		return err
	}
	return syncDir(d.dir)
}

// ids returns the IDs of all letters, oldest first.
func (d *deadLetters) ids() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.SortedFunc(maps.Keys(d.byID), func(a, b string) int { return cmp.Compare(d.byID[a].number, d.byID[b].number) })
}

// find returns the entry of a letter. The caller of find, read and remove holds the lock.
func (d *deadLetters) find(id string) (entry, error) {
	e, ok := d.byID[id]
	switch {
	case d.closed:
		return entry{}, os.ErrClosed
	case !ok:
		return entry{}, fmt.Errorf("%w: %q", ErrNotFound, id)
	}
	return e, nil
}

func (d *deadLetters) read(id string) (record, error) {
	e, err := d.find(id)
	if err == nil && d.dir != "" {
		e.line, err = os.ReadFile(d.path(e.number))
	}
	if err != nil {
		return record{}, err
	}
	r, err := parseLine(e.line)
	if err != nil {
		return record{}, fmt.Errorf("%s: %w", d.path(e.number), err)
	}
	return r, nil
}

func (d *deadLetters) remove(id string) error {
	e, err := d.find(id)
	if err != nil {
		return err
	}
	if d.dir != "" {
		if err := os.Remove(d.path(e.number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	d.size -= e.size
	delete(d.byID, id)
	notify(d.removed)
	return nil
}

func (d *deadLetters) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
}
