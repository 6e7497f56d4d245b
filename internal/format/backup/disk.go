package backup

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/atomicfile"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// keepOld is the remedy if a new backup would replace records that the pool may have lost.
const keepOld = "restore it if the pool has lost its usage; otherwise name another file, or remove this one"

// Replace is atomicfile.Write for a backup of the pool with a seed. It replaces only an empty file or a backup. If that has
// records, the new one must have the same seed and some records too, and the pool must not have begun anew since.
func Replace(path, seedID string, write func(io.Writer) error) error {
	return atomicfile.Write(path, func(out io.Writer) error {
		hasRecords, err := checkOld(path, seedID)
		switch {
		case err != nil:
			return err
		case !hasRecords:
			return write(out)
		}
		next, firstUse, err := writeAndRead(out, write)
		switch {
		case err != nil:
			return err
		case next.Records == 0:
			return errors.New("it is a backup with records, and the pool has none: " + keepOld)
		case outlasts(path, firstUse, limit.InstantOf(next.Created)):
			return errors.New("it is a backup with usage that still counts, and the pool has only later usage: " + keepOld)
		}
		return nil
	})
}

// writeAndRead calls write, and returns what it has written, with the beginning of its oldest usage.
func writeAndRead(out io.Writer, write func(io.Writer) error) (s Summary, firstUse limit.Instant, err error) {
	written, pipe := io.Pipe()
	var writer errgroup.Group
	writer.Go(func() error {
		defer panics.Recover()
		defer pipe.CloseWithError(nil)
		return write(io.MultiWriter(out, pipe))
	})
	firstUse = limit.Never
	s, err = Read(written, func(rows []byte) error {
		first, err := record.FirstUse(rows)
		firstUse = min(firstUse, first)
		return err
	})
	written.CloseWithError(err)
	return s, firstUse, cmp.Or(writer.Wait(), err)
}

// outlasts reports whether a backup is older than firstUse, and has usage that still counts. A pool that has lost its counts
// derives the same seed again, so that seed does not tell.
func outlasts(path string, firstUse, now limit.Instant) (counts bool) {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // it was only read

	old, _ := Read(f, func(rows []byte) (err error) { // of a damaged backup, the readable part decides
		if !counts {
			counts, err = record.HasUsage(now, rows)
		}
		return err
	})
	return counts && old.Created.Before(firstUse.Time().Truncate(time.Second))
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
	file    *os.File
	content *io.SectionReader
}

// Open opens a backup, or the compressed one in a Secret with checkpoints, and verifies it. Its errors name the path.
func Open(path string) (*File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // a pipe cannot be read twice
		return nil, fmt.Errorf("%s is a folder, a pipe or a device: name a regular file", path)
	}
	f := &File{}
	if f.file, err = os.Open(path); err != nil {
		return nil, err
	}
	if f.content, err = unpack(io.NewSectionReader(f.file, 0, info.Size())); err == nil {
		f.Summary, err = Verify(f.Content())
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// maxUnpacked bounds the memory for a compressed backup, in bytes. That of a Secret is far smaller.
const maxUnpacked = 64 << 20

// unpack returns the content of a file with gzip, and any other file as it is.
func unpack(file *io.SectionReader) (*io.SectionReader, error) {
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		return file, nil //nolint:nilerr // it is not compressed
	}
	content, err := io.ReadAll(io.LimitReader(unpacked, maxUnpacked+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("the compressed file is damaged: %w", err)
	case len(content) > maxUnpacked:
		return nil, fmt.Errorf("the compressed file has over %d MiB: unpack it with gunzip first", maxUnpacked>>20)
	}
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))), nil
}

// Content returns a reader of the whole file, for Read.
func (f *File) Content() *io.SectionReader {
	return io.NewSectionReader(f.content, 0, f.content.Size())
}

// Close closes the file. That loses no data, so it has no error.
func (f *File) Close() { _ = f.file.Close() }
