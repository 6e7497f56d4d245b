package follow

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"
)

const (
	// secretInterval is how often the files are read. The kubelet updates a mounted Secret about
	// once a minute, so reading more often would not help.
	secretInterval = 2 * time.Second

	// maxFile is the largest file in bytes. It is also the limit for a Secret.
	maxFile = 1 << 20
)

// Files is a group of small files that change together, such as a certificate and its key. Make one with Open.
type Files struct {
	paths   []string
	watcher *Watcher

	// Of the last look.
	texts [][]byte
	err   error
}

// Open reads the files and returns their contents. Its error names the file.
func Open(paths ...string) (*Files, [][]byte, error) {
	f := &Files{paths: paths}
	f.watcher = Watch(Options{Look: f.look, Every: secretInterval, Settle: secretInterval})
	return f, f.texts, f.err
}

// Run calls changed with the new contents of the files, or with an error if one cannot be read, until ctx ends.
func (f *Files) Run(ctx context.Context, changed func(texts [][]byte, err error)) {
	f.watcher.Run(ctx, func() { changed(f.texts, f.err) })
}

// look compares contents and not dates, because the kubelet replaces a mounted Secret by changing links.
func (f *Files) look() string {
	f.texts, f.err = readAll(f.paths)
	return fmt.Sprintf("%q %v", f.texts, f.err)
}

func readAll(paths []string) (texts [][]byte, err error) {
	for _, path := range paths {
		text, err := read(path)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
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
