package ratelimit

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// Files reads a file, or all files of a folder. It keeps the last good content of each, so a mistake in
// one file turns no limit off.
type Files struct {
	Path string

	// Siblings adds the files and folders named Path.*, such as config.yaml beside config. Path itself
	// may then be missing.
	Siblings bool

	last     []textfile.File
	good     map[string]Config // by path
	problems error             // in last
	warnings []string          // about last
}

// Load returns the usable configuration, and an error for all that is wrong.
func (f *Files) Load() (all []Config, problems error) {
	files, err := f.read()
	if err == nil && !reflect.DeepEqual(files, f.last) {
		f.parse(files)
	}
	for _, file := range f.last {
		if c, ok := f.good[file.Path]; ok {
			all = append(all, c)
		}
	}
	return all, errors.Join(err, f.problems)
}

// Signature returns a text that changes whenever the files do.
func (f *Files) Signature() string {
	files, err := f.read()
	text := fmt.Appendln(nil, err)
	for _, file := range files {
		text = fmt.Appendf(text, "%q %x\n", file.Path, sha256.Sum256(file.Text))
	}
	return string(text)
}

// Warnings names the parts of the files that the last Load has ignored.
func (f *Files) Warnings() []string { return f.warnings }

func (f *Files) read() (all []textfile.File, err error) {
	if !f.Siblings {
		return textfile.Read(f.Path)
	}
	dir := filepath.Dir(f.Path)
	name := filepath.Base(f.Path)
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != name && !strings.HasPrefix(e.Name(), name+".") {
			continue
		}
		files, err := textfile.Read(filepath.Join(dir, e.Name()))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // the kubelet removes a link after its file
			return nil, err
		}
		all = append(all, files...)
	}
	return all, err
}

func (f *Files) parse(files []textfile.File) {
	good := map[string]Config{}
	f.problems = nil
	f.warnings = nil
	for _, file := range files {
		c, warnings, err := Parse(file.Text)
		if err != nil {
			f.problems = errors.Join(f.problems, fmt.Errorf("%s: %w", file.Path, err))
			c = f.good[file.Path]
		}
		if c.Domain != "" {
			good[file.Path] = c
		}
		for _, w := range warnings {
			f.warnings = append(f.warnings, file.Path+": "+w)
		}
	}
	f.last = files
	f.good = good
}
