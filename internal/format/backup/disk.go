package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/sluice-dev/sluice/internal/process/atomicfile"
)

// keepOld is the remedy if a new backup would replace records that the pool may have lost.
const keepOld = "restore it if the pool has lost its usage; otherwise name another file, or remove this one"

// Replace is atomicfile.Write for a backup of the pool with a seed. It replaces only an empty file or a backup. If that has
// records, the new one must have the same seed, and some records too.
func Replace(path, seedID string, write func(io.Writer) (records int, err error)) error {
	return atomicfile.Write(path, func(out io.Writer) error {
		hasRecords, err := checkOld(path, seedID)
		if err != nil {
			return err
		}
		records, err := write(out)
		if err == nil && hasRecords && records == 0 {
			return errors.New("it is a backup with records, and the pool has none: " + keepOld)
		}
		return err
	})
}

// checkOld returns an error unless a backup of the pool with a seed may replace a file. It reports whether the file
// has records. A damaged backup is assumed to have some.
func checkOld(path, seedID string) (hasRecords bool, err error) {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return false, nil
	}
	var old Summary
	f, err := os.Open(path)
	if err == nil {
		old, err = Verify(f)
		_ = f.Close() // it was only read
	}
	damaged := errors.Is(err, ErrTruncated) || errors.Is(err, ErrDamaged)
	switch {
	case errors.Is(err, ErrForeign), damaged && old.Seed == Seed{}:
		return false, errors.New("it exists, and is no backup: name another file, or remove this one")
	case err != nil && !damaged:
		return false, fmt.Errorf("it exists, and cannot be read: name another file, or remove this one (%w)", err)
	case !damaged && old.Records == 0:
		return false, nil
	case old.Seed.ID() != seedID:
		return false, errors.New("it is a backup with another hash seed, from another pool or from before this one lost its counts: " + keepOld)
	}
	return true, nil
}

// File is an open backup that has passed Verify. Make one with Open.
type File struct {
	Summary
	file *os.File
	size int64
}

// Open opens a backup and verifies it. Its errors name the path.
func Open(path string) (*File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // a pipe cannot be read twice
		return nil, fmt.Errorf("%s is a folder, a pipe or a device: name a regular file", path)
	}
	f := &File{size: info.Size()}
	if f.file, err = os.Open(path); err != nil {
		return nil, err
	}
	if f.Summary, err = Verify(f.Content()); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// Content returns a reader of the whole file, for Read.
func (f *File) Content() *io.SectionReader { return io.NewSectionReader(f.file, 0, f.size) }

// Close closes the file. That loses no data, so it has no error.
func (f *File) Close() { _ = f.file.Close() }
