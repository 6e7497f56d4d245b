package counts

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluice-dev/sluice/enforcer/internal/guard"
)

// file is the disk of a real enforcer: a bbolt database in a folder.
type file struct {
	dir string
	log *slog.Logger
	db  *bbolt.DB
}

func (f *file) path() string { return filepath.Join(f.dir, fileName) }

// open implements disk. If the file is damaged, it returns what is readable, and starts a new file.
func (f *file) open(maxCounts int) (*content, error) {
	c := newContent(maxCounts)
	db, err := openFile(f.dir)
	if err == nil {
		err = readFile(db, c)
	}
	switch {
	case isDamage(err) || c.damaged > 0:
		f.log.Warn("the file with the counts is damaged; the enforcer keeps what is readable, and begins a new file",
			"file", f.path(), "moved_to", f.path()+".damaged", "counters", c.table.len, "error", err)
		if db, err = f.replace(db); err != nil {
			return nil, err
		}
		c.rescued = true
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS):
		return f.readOnly(maxCounts), err
	case err != nil:
		return nil, err
	}
	f.db = db
	return c, nil
}

// replace moves a damaged file aside, and opens a new one.
func (f *file) replace(damaged *bbolt.DB) (*bbolt.DB, error) {
	if damaged != nil {
		go guard.Func(func() { _ = damaged.Close() })() // it may block forever after a panic
	}
	if err := os.Rename(f.path(), f.path()+".damaged"); err != nil {
		return nil, err
	}
	return openFile(f.dir)
}

// readOnly reads the counts of a disk that cannot be written, so that they can be charged again. It
// returns nil without a readable file.
func (f *file) readOnly(maxCounts int) *content {
	db, err := bbolt.Open(f.path(), 0, &bbolt.Options{ReadOnly: true, Timeout: lockTime})
	if err != nil {
		return nil
	}
	c := newContent(maxCounts)
	_ = readFile(db, c) // after an error, c has a part of the counts
	_ = db.Close()
	return c
}

func (f *file) write(b *batch) error { return b.writeTo(f.db) }

func (f *file) size() int64 {
	info, err := os.Stat(f.path())
	if err != nil {
		return 0
	}
	return info.Size()
}

func (f *file) close() error { return f.db.Close() }

// warnOfOtherVersions logs the files in the folder that belong to another release. They are left alone.
func (f *file) warnOfOtherVersions() {
	files, _ := filepath.Glob(filepath.Join(f.dir, "counts-*.db")) // the pattern is valid
	for _, path := range files {
		if filepath.Base(path) != fileName {
			f.log.Warn("the folder has the counts of another release, which this one does not read", "file", path)
		}
	}
}

// isDamage reports whether an error of bbolt is about the content of the file.
func isDamage(err error) bool {
	for _, damage := range []error{errDamaged, bbolterrors.ErrInvalid, bbolterrors.ErrChecksum, bbolterrors.ErrVersionMismatch} {
		if errors.Is(err, damage) {
			return true
		}
	}
	return err != nil && strings.HasPrefix(err.Error(), "file size too small")
}
