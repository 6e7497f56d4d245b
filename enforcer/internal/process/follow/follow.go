// Package follow watches files that change while the program runs, such as those of a mounted
// Secret.
package follow

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	// pollInterval is how often the files are read. The kubelet updates a mounted Secret about
	// once a minute, so reading more often would not help.
	pollInterval = 2 * time.Second

	// maxFile is the largest file in bytes. It is also the limit for a Secret.
	maxFile = 1 << 20
)

// Files is a group of files that change together, such as a certificate and its key. Make one
// with Open.
type Files struct {
	paths    []string
	readOne  func(path string) ([]byte, error)
	last     reading // the latest content
	reported reading // the last content that Open or Run reported
}

// reading is the content of the files, or the error of reading them.
type reading struct {
	texts []string
	err   string
}

func (r reading) equal(o reading) bool { return r.err == o.err && slices.Equal(r.texts, o.texts) }

// Open reads the files and returns their contents. Its error names the file.
func Open(paths ...string) (*Files, [][]byte, error) { return open(read, paths) }

// OpenLarge follows a file that is too large to read every two seconds. In place of its content, Run gets a text that
// changes when the file is written or replaced. Read the file after this call, so that no change is missed.
func OpenLarge(path string) (*Files, error) {
	f, _, err := open(describe, []string{path})
	return f, err
}

func open(readOne func(string) ([]byte, error), paths []string) (*Files, [][]byte, error) {
	f := &Files{paths: paths, readOne: readOne}
	texts, err := f.read()
	f.reported = readingOf(texts, err)
	return f, texts, err
}

// Run reads the files every two seconds until ctx ends. It calls changed with their contents,
// or with an error if one cannot be read.
//
// Run reports a change only after it has read the same twice in a row. A file may be half
// written, or a certificate may arrive before its key.
func (f *Files) Run(ctx context.Context, changed func(texts [][]byte, err error)) {
	every := time.NewTicker(pollInterval)
	defer every.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
			f.check(changed)
		}
	}
}

// poll reads the files once. It compares contents and not dates, because the kubelet replaces a
// mounted Secret by changing links.
func (f *Files) check(changed func([][]byte, error)) {
	texts, err := f.read()
	now := readingOf(texts, err)
	unchanged := now.equal(f.last)
	f.last = now
	if unchanged && !now.equal(f.reported) {
		f.reported = now
		changed(texts, err)
	}
}

func (f *Files) read() (texts [][]byte, err error) {
	for _, path := range f.paths {
		text, err := f.readOne(path)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}

func readingOf(texts [][]byte, err error) (r reading) {
	if err != nil {
		return reading{err: err.Error()}
	}
	for _, text := range texts {
		r.texts = append(r.texts, string(text))
	}
	return r
}

func read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // a failed Close loses no data
	text, err := io.ReadAll(io.LimitReader(file, maxFile+1))
	if err == nil && len(text) > maxFile {
		err = fmt.Errorf("%s is larger than %d bytes", path, maxFile)
	}
	return text, err
}

// describe includes the target of links, because the kubelet replaces a mounted file by changing them.
func describe(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	target, _ := filepath.EvalSymlinks(path) // a pipe has none
	return fmt.Appendln(nil, target, info.Size(), info.Mode(), info.ModTime().UnixNano()), nil
}
