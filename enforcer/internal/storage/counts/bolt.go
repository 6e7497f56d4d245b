package counts

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// lockTime is how long to wait for another process that has a file open.
const lockTime = time.Second

// folder is the disk of a real enforcer. Its files are bbolt databases.
type folder string

func (d folder) path(name string) string { return filepath.Join(string(d), name) }

func (d folder) open(name string) (file, error) {
	f := &boltFile{path: d.path(name), isSubstitute: strings.HasPrefix(name, leftPrefix)}
	err := os.MkdirAll(string(d), 0o700)
	if err == nil {
		err = f.open(false)
	}
	switch {
	case err == nil:
		return f, nil
	case errors.Is(err, bbolterrors.ErrTimeout):
		return nil, fmt.Errorf("%w %s: stop it if this enforcer replaces it, or give each enforcer its own folder", errLocked, f.path)
	case errors.Is(err, errDamaged) || f.open(true) != nil: // a read-only or full disk still has the counts
		return nil, withAdvice(err)
	}
	return f, withAdvice(err)
}

// withAdvice adds the remedy to the error of a folder that may not be written.
func withAdvice(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: mount a volume there that this user may write, or name another folder with --storage", err)
	}
	return err
}

func (folder) shared([16]byte, func(file, *meta) error) ([]string, error) { return nil, nil }

func (d folder) setAside(name, suffix string) (string, error) { return renameAside(d, name, suffix) }

func (d folder) earlier(name string, keys [16]byte) string { return renamedEarlier(d, name, keys) }

func (d folder) rename(from, to string) error { return os.Rename(d.path(from), d.path(to)) }

func (d folder) placesWith(prefix string) []string {
	names, _ := fs.Glob(os.DirFS(string(d)), prefix+"*") // only a wrong pattern is an error
	return names
}

func (d folder) exists(name string) bool {
	_, err := os.Lstat(d.path(name))
	return err == nil
}

// otherVersions returns the paths of the files that belong to a later release.
func (d folder) otherVersions() []string {
	paths, _ := filepath.Glob(d.path("counts-*.db")) // the pattern is valid
	return slices.DeleteFunc(paths, func(path string) bool {
		return slices.Contains([]string{countsFile, recordsFile, hitsFile}, filepath.Base(path))
	})
}

type boltFile struct {
	path    string
	db      *bbolt.DB
	damaged bool

	isSubstitute bool // see left.go

	// These are as of the last change by this process.
	stamp  stamp
	origin []byte
}

func (f *boltFile) open(readOnly bool) error {
	timeout := lockTime
	if f.isSubstitute { // each write tries to open it
		timeout = time.Nanosecond
	}
	err := f.try(func() (err error) {
		f.db, err = bbolt.Open(f.path, 0o600, &bbolt.Options{Timeout: timeout, FreelistType: bbolt.FreelistMapType, ReadOnly: readOnly})
		if err != nil || readOnly {
			return err
		}
		return f.db.Update(func(tx *bbolt.Tx) error {
			for _, name := range buckets {
				if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if err != nil && f.db != nil {
		_ = f.close() // the first error says more
	}
	f.noteOwnChange()
	return err
}

// try calls bbolt, and returns errDamaged for all errors about the content of the file. bbolt panics when it
// reads a damaged page. If the file is too short, the system signals a fault, which SetPanicOnFault makes a panic.
func (f *boltFile) try(call func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			f.damaged = true
			err = fmt.Errorf("%w: %v", errDamaged, r)
		}
	}()
	if err = call(); isDamage(err) {
		f.damaged = true
		err = fmt.Errorf("%w: %w", errDamaged, err)
	}
	return err
}

// isDamage reports whether an error of bbolt is about the content of the file.
func isDamage(err error) bool {
	for _, damage := range []error{bbolterrors.ErrInvalid, bbolterrors.ErrChecksum, bbolterrors.ErrVersionMismatch, bbolterrors.ErrIncompatibleValue} {
		if errors.Is(err, damage) {
			return true
		}
	}
	return err != nil && strings.HasPrefix(err.Error(), "file size too small")
}

func (f *boltFile) each(bucket string, read func(key, value []byte)) error {
	return f.try(func() error {
		return f.db.View(func(tx *bbolt.Tx) error {
			b := tx.Bucket([]byte(bucket))
			if b == nil { // a file of an earlier release that can only be read
				return nil
			}
			return b.ForEach(func(key, value []byte) error {
				read(key, value)
				return nil
			})
		})
	})
}

// release opens the file again, because all pages that bbolt has read stay in the resident memory until then.
func (f *boltFile) release() error {
	if err := f.db.Close(); err != nil {
		return err
	}
	return f.open(false)
}

func (f *boltFile) write(b *batch) error {
	err := f.try(func() error { return f.db.Update(b.writeTo) })
	f.noteOwnChange()
	return err
}

func (b *batch) writeTo(tx *bbolt.Tx) error {
	log := tx.Bucket([]byte(b.in.log))
	log.FillPercent = 1 // keys only grow
	err := b.each(func(bucket string, key, value []byte) error {
		if value == nil {
			return tx.Bucket([]byte(bucket)).Delete(key)
		}
		return tx.Bucket([]byte(bucket)).Put(key, value)
	})
	var old [][]byte // a cursor may skip keys after a deletion
	cursor := log.Cursor()
	first := logKey(b.deleteLog)
	for k, _ := cursor.First(); k != nil && bytes.Compare(k, first) < 0; k, _ = cursor.Next() {
		old = append(old, k)
	}
	for _, k := range old {
		err = errors.Join(err, log.Delete(k))
	}
	for _, name := range []string{plainLog.log, plainLog.parts} {
		if b.dropsCounts && err == nil {
			err = tx.DeleteBucket([]byte(name)) // open creates it again
		}
	}
	return err
}

func (f *boltFile) size() int64 {
	info, err := os.Stat(f.path)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (f *boltFile) close() error {
	if db := f.db; f.damaged {
		go panics.Func(func() { _ = db.Close() })() // it may block forever after a panic
		return nil
	}
	return f.db.Close()
}
