package nginxconf

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// Root is a file that no other file includes. Each of its includes is replaced by the directives of the
// included files. An include stays if its files were not found.
type Root struct {
	Path       string
	Directives []*Directive
}

// IsMain reports whether the file is an nginx.conf.
func (r Root) IsMain() bool { return slices.ContainsFunc(r.Directives, isHTTP) }

func isHTTP(d *Directive) bool { return d.Name == "http" && d.Block != nil }

// Loader resolves includes.
type Loader struct {
	// Files are the files that includes may name.
	Files []textfile.File

	// Disk lets includes also name files on the disk, within the folder of the configuration.
	Disk bool

	used       map[string]bool // the texts of the files that an include has named
	directives int
	bytes      int
}

// maxBytes limits the included text. A file counts each time it is included.
const maxBytes = 256 << 20

// Included reports whether Load has met an include of a file, or of a copy of it, as in sites-enabled.
func (l *Loader) Included(f textfile.File) bool { return l.used[string(f.Text)] }

// Load parses files, or outputs of nginx -T, and returns those that no other one includes.
func (l *Loader) Load(files []textfile.File) (roots []Root, err error) {
	l.used = map[string]bool{}
	var plain []textfile.File
	for _, f := range files {
		parts := []textfile.File{f}
		if IsDump(f.Text) {
			parts = split(f.Text)
		}
		if len(parts) == 1 && !message.Match(f.Text) {
			plain = append(plain, f)
			continue
		}
		found, err := l.load(parts, newTree(parts, false, true))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Path, err)
		}
		roots = append(roots, found...)
	}
	found, err := l.load(plain, newTree(l.Files, l.Disk, false))
	return append(roots, found...), err
}

// load expands the main files first, because their folder is the base of all relative paths.
func (l *Loader) load(files []textfile.File, t *tree) (roots []Root, err error) {
	var mains, others []textfile.File
	for _, f := range files {
		parsed, err := t.parse(f)
		switch {
		case err != nil:
			return nil, err
		case slices.ContainsFunc(parsed, isHTTP):
			mains = append(mains, f)
		default:
			others = append(others, f)
		}
	}
	var sources []textfile.File
	mainFolder := ""
	for i, f := range append(mains, others...) {
		folder := folderOf(f.Path)
		if i >= len(mains) {
			folder = cmp.Or(mainFolder, folder)
		} else if i == 0 {
			mainFolder = folder
		}
		if t.used[string(f.Text)] {
			continue
		}
		e := expansion{l, t, folder, nil}
		directives, err := e.file(f, 0)
		if err != nil {
			return nil, err
		}
		roots = append(roots, Root{f.Path, directives})
		sources = append(sources, f)
	}
	var unnamed []Root
	for i, r := range roots {
		if !t.used[string(sources[i].Text)] { // by a later file
			unnamed = append(unnamed, r)
		}
	}
	return unnamed, nil
}

// expansion replaces the includes of one root.
type expansion struct {
	*Loader
	tree   *tree
	folder string
	open   []string // the files that are being expanded
}

func (e *expansion) file(f textfile.File, depth int) ([]*Directive, error) {
	parsed, err := e.tree.parse(f)
	if err != nil {
		return nil, err
	}
	e.open = append(e.open, absolute(f.Path))
	defer func() { e.open = e.open[:len(e.open)-1] }()
	return e.block(parsed, depth)
}

func (e *expansion) block(directives []*Directive, depth int) ([]*Directive, error) {
	all := make([]*Directive, 0, len(directives))
	for _, d := range directives {
		e.directives++
		if e.directives > MaxDirectives {
			return nil, at(d, errTooMany)
		}
		if depth > MaxDepth {
			return nil, at(d, errTooDeep)
		}
		found, err := e.directive(d, depth)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func (e *expansion) directive(d *Directive, depth int) (all []*Directive, err error) {
	if d.Block != nil {
		expanded := *d
		expanded.Block, err = e.block(d.Block, depth+1)
		return []*Directive{&expanded}, err
	}
	if d.Name != "include" {
		return []*Directive{d}, nil
	}
	files, found := e.tree.find(e.folder, d.Arg(0))
	if !found {
		return []*Directive{d}, nil
	}
	for _, f := range files {
		if slices.Contains(e.open, absolute(f.Path)) {
			return nil, at(d, fmt.Errorf("%s includes itself", f.Path))
		}
		e.bytes += len(f.Text) + len(f.Path)
		if e.bytes > maxBytes {
			return nil, at(d, fmt.Errorf("the includes add up to more than %d MiB: import the configuration in parts", maxBytes>>20))
		}
		if !e.tree.used[string(f.Text)] {
			text := string(f.Text)
			e.used[text] = true
			e.tree.used[text] = true
		}
		included, err := e.file(f, depth+1)
		if err != nil {
			return nil, err
		}
		all = append(all, included...)
	}
	return all, nil
}

func at(d *Directive, err error) error { return fmt.Errorf("%s:%d: %w", d.File, d.Line, err) }
