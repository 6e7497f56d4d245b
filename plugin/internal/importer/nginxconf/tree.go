package nginxconf

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// tree finds the files that an include names.
type tree struct {
	files map[string]textfile.File // by absolute path
	names map[string][]string      // the same paths, by their last element
	disk  bool                     // it may read further files
	dump  bool                     // it has all files, so a pattern may rightly match none

	parsed  map[string][]*Directive
	matches map[[2]string]match // by folder and pattern
	used    map[string]bool     // the texts of the included files
}

type match struct {
	files []textfile.File
	found bool
}

func newTree(files []textfile.File, disk, dump bool) *tree {
	t := &tree{
		files: map[string]textfile.File{}, names: map[string][]string{}, disk: disk, dump: dump,
		parsed: map[string][]*Directive{}, matches: map[[2]string]match{}, used: map[string]bool{},
	}
	for _, f := range files {
		path := absolute(f.Path)
		t.files[path] = f
		t.names[filepath.Base(path)] = append(t.names[filepath.Base(path)], path)
	}
	return t
}

func (t *tree) parse(f textfile.File) (_ []*Directive, err error) {
	if t.parsed[f.Path] == nil {
		t.parsed[f.Path], err = Parse(f)
	}
	return t.parsed[f.Path], err
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// folderOf returns the folder of the configuration that a file belongs to.
func folderOf(path string) string {
	folder := filepath.Dir(absolute(path))
	if slices.Contains([]string{"conf.d", "http.d", "sites-available", "sites-enabled", "snippets"}, filepath.Base(folder)) {
		return filepath.Dir(folder)
	}
	return folder
}

// installed matches the folder of an installed nginx. In a copy of the configuration, the copy's folder stands for it.
var installed = regexp.MustCompile(`^/(.*/)?nginx/(conf/)?`)

// find returns the files for the pattern of an include, in the order of nginx, and whether they are known.
func (t *tree) find(folder, pattern string) ([]textfile.File, bool) {
	key := [2]string{folder, pattern}
	m, known := t.matches[key]
	if !known {
		path := absolute(pattern)
		switch prefix := installed.FindString(pattern); {
		case !strings.HasPrefix(pattern, "/") && !filepath.IsAbs(pattern):
			path = filepath.Join(folder, pattern)
		case prefix != "" && !t.dump && !within(folder, path):
			path = filepath.Join(folder, pattern[len(prefix):])
		}
		disk := t.disk && within(folder, path)
		if strings.ContainsAny(pattern, "*?[") {
			m = t.glob(path, disk)
		} else {
			m = t.single(path, disk)
		}
		t.matches[key] = m
	}
	return m.files, m.found
}

func within(folder, path string) bool {
	rest, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(rest)
}

// single finds a file by its path, or else by its name, if only one given file has that.
func (t *tree) single(path string, disk bool) match {
	f, found := t.read(path, disk)
	if same := t.names[filepath.Base(path)]; !found && !t.dump && len(same) == 1 {
		f = t.files[same[0]]
		found = true
	}
	return match{[]textfile.File{f}, found}
}

func (t *tree) glob(pattern string, disk bool) match {
	pattern = strings.ReplaceAll(pattern, "[!", "[^")
	paths := map[string]bool{}
	for path := range t.files {
		if ok, _ := filepath.Match(pattern, path); ok {
			paths[path] = true
		}
	}
	m := match{found: t.dump || len(paths) > 0}
	if disk {
		more, _ := filepath.Glob(pattern)
		for _, path := range more {
			paths[path] = true
		}
		_, err := os.Stat(filepath.Dir(pattern))
		m.found = m.found || len(more) > 0 || err == nil
	}
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if strings.HasPrefix(filepath.Base(path), ".") && !strings.HasPrefix(filepath.Base(pattern), ".") {
			continue
		}
		f, found := t.read(path, disk)
		m.files = append(m.files, f)
		m.found = m.found && found
	}
	return m
}

func (t *tree) read(path string, disk bool) (textfile.File, bool) {
	if f, ok := t.files[path]; ok || !disk {
		return f, ok
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return textfile.File{}, false
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return textfile.File{}, false
	}
	t.files[path] = textfile.File{Path: path, Text: text}
	return t.files[path], true
}
