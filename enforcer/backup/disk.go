package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// WriteFile replaces a file by a complete new one that only its owner can read, or leaves it unchanged.
func WriteFile(path string, write func(io.Writer) error) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return errors.New("it is a folder, a link or a device: name a regular file")
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // with mode 0600
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // it is gone after a success
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	if folder, err := os.Open(filepath.Dir(path)); err == nil {
		_, _ = folder.Sync(), folder.Close() // not every system can sync a folder
	}
	return nil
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
