package outbox

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	// A new file begins at an eighth of Options.MaxBytes, within these sizes in bytes. A file is deleted
	// when all its items are sent, so sent items take at most that much space.
	minFile, maxFile = 4 << 10, 8 << 20

	itemFiles = ".items"
	sentFile  = "sent" // has the number up to which all items are sent
)

// store keeps items in the files of a folder. The lock of the queue protects it.
type store struct {
	dir      string
	log      *slog.Logger
	sync     bool
	fileSize int64 // in bytes, at which a new file begins

	segments []*segment // ascending; the last one is open for writing
	out      *os.File
	sealed   bool // out is damaged or deleted, so the next item begins a new file
	sent     *os.File
	write    func(*os.File, []byte) (int, error) // a test replaces it

	loaded uint64 // number of the last item that was read or sent
}

// openStore reads the folder, and begins a new file. Last is the number of the newest item.
func openStore(o *Options) (s *store, last uint64, err error) {
	s = &store{dir: o.Dir, log: o.Log, sync: o.Sync, fileSize: min(max(o.MaxBytes/8, minFile), maxFile), write: (*os.File).Write}
	if err := makeDir(s.dir, s.sync); err != nil {
		return nil, 0, err
	}
	if s.sent, err = os.OpenFile(filepath.Join(s.dir, sentFile), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, 0, err
	}
	if last, err = s.scan(); err == nil {
		err = s.begin(last + 1)
	}
	if err != nil {
		return nil, 0, errors.Join(err, s.sent.Close()) // releases the lock
	}
	return s, last, nil
}

// scan locks the folder, finds the files with items to send, and deletes the others.
func (s *store) scan() (last uint64, err error) {
	if err := lock(s.sent); err != nil {
		return 0, fmt.Errorf("another Outbox uses the folder: give each its own: %w", err)
	}
	if err := s.readSent(); err != nil {
		return 0, err
	}
	numbers, err := numberedFiles(s.dir, itemFiles)
	if err != nil {
		return 0, err
	}
	last = s.loaded
	for _, first := range numbers {
		file := &segment{first: first, path: numberedPath(s.dir, first, itemFiles)}
		newest, err := file.scan(s.loaded, s.log)
		if err != nil {
			return 0, err
		}
		last = max(last, newest)
		if file.unread.items > 0 {
			s.segments = append(s.segments, file)
		} else if err := os.Remove(file.path); err != nil {
			return 0, err
		}
	}
	return last, nil
}

// readSent reads the number up to which all items are sent.
func (s *store) readSent() error {
	text, err := io.ReadAll(s.sent)
	if err != nil || len(text) == 0 {
		return err
	}
	if s.loaded, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err != nil {
		s.log.Error("the outbox sends items again, because it cannot read which ones it has sent", "file", s.sent.Name(), "error", err)
		s.loaded = 0
		return s.sent.Truncate(0)
	}
	return nil
}

// begin opens a file for the item with a number.
func (s *store) begin(first uint64) error {
	path := numberedPath(s.dir, first, itemFiles)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if s.sync {
		if err := syncDir(s.dir); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	if s.out != nil {
		err = s.out.Close()
	}
	s.segments = append(s.segments, &segment{first: first, path: path})
	s.out = f
	s.sealed = false
	return err
}

func (s *store) newest() *segment { return s.segments[len(s.segments)-1] }

// add writes the line of an item. After an error, the file is as before.
func (s *store) add(item *Item, line []byte) error {
	if s.sealed || s.newest().size >= s.fileSize {
		if err := s.begin(item.number); err != nil {
			return err
		}
	}
	file := s.newest()
	_, err := s.write(s.out, line)
	if err == nil && s.sync {
		err = syncFile(s.out)
	}
	if err != nil {
		_, seek := s.out.Seek(file.size, io.SeekStart)
		return errors.Join(err, s.out.Truncate(file.size), seek)
	}
	file.size += item.size
	file.unread.add(item)
	return nil
}

// firstUnread returns the file with the next item to read. There must be one.
func (s *store) firstUnread() *segment {
	return s.segments[slices.IndexFunc(s.segments, func(file *segment) bool { return file.unread.items > 0 })]
}

// advance records that a part of a file was read.
func (s *store) advance(file *segment, p *part) {
	file.next = p.end
	file.unread = file.unread.minus(p.found).minus(p.lost)
	if len(p.items) > 0 {
		s.loaded = p.items[len(p.items)-1].number
	}
	if p.lost.items > 0 {
		s.log.Error("the outbox has lost items, because their file is damaged or missing", "file", file.path, "items", p.lost.items)
		s.sealed = s.sealed || file == s.newest()
	}
}

// markSent records that all items up to a number are sent, and deletes the files that have no others.
// It only logs errors: at worst, items arrive again after a restart.
func (s *store) markSent(number uint64) {
	if _, err := s.sent.WriteAt(fmt.Appendf(nil, "%020d\n", number), 0); err != nil {
		s.log.Error("the outbox could not record which items it has sent, so a restart may repeat them", "error", err)
	}
	for len(s.segments) > 1 && s.segments[0].unread.items == 0 && s.segments[1].first <= number+1 {
		if err := os.Remove(s.segments[0].path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.log.Error("the outbox could not delete a file of sent items", "error", err)
		}
		s.segments = s.segments[1:]
	}
}

func (s *store) close() error { return errors.Join(s.out.Close(), s.sent.Close()) }
