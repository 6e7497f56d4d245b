package textfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// maxSize is the size of the largest file, in bytes.
const maxSize = 64 << 20

// File is a file with its text in UTF-8.
type File struct {
	Path string
	Text []byte
}

// Read reads a file, or all files below a folder. It follows links and skips hidden names, because a
// mounted ConfigMap has both.
func Read(path string) (all []File, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		text, err := ReadFile(path)
		if err != nil {
			return nil, err
		}
		return []File{{path, text}}, nil
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		files, err := Read(filepath.Join(path, e.Name()))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // the kubelet removes a link after its file
			return nil, err
		}
		all = append(all, files...)
	}
	return all, err
}

// ReadFile returns the text of one file in UTF-8.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return ReadAll(path, f)
}

// ReadAll is ReadFile for a stream. Errors call the stream by its name.
func ReadAll(name string, r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxSize+1))
	if len(text) > maxSize {
		return nil, fmt.Errorf("%s has more than %d bytes: split the file", name, maxSize)
	}
	return UTF8(text), err
}
