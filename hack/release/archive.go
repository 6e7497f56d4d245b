package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
)

// entry is a member of a tar archive. It has no time and belongs to root, so that the same
// content gives the same archive. The name of a folder ends with a slash.
type entry struct {
	name    string
	mode    int64
	content []byte
	link    string // target of a symbolic link
	owner   int    // user ID; the group is root
}

// readTree returns the files below a folder, sorted by name, with a prefix before each name.
func readTree(dir, prefix string) (all []entry, err error) {
	tree := os.DirFS(dir)
	err = fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(tree, name)
		all = append(all, entry{name: path.Join(prefix, name), mode: 0o644, content: content})
		return err
	})
	return all, err
}

func tarOf(entries []entry) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		h := &tar.Header{Name: e.name, Mode: e.mode, Uid: e.owner, Size: int64(len(e.content))}
		if e.link != "" {
			h.Typeflag = tar.TypeSymlink
			h.Linkname = e.link
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

func tarGzipOf(entries []entry) ([]byte, error) {
	plain, err := tarOf(entries)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

// extract writes the regular files of a tar archive below a folder.
func extract(archive io.Reader, dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // a folder has nothing to flush
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case h.Typeflag != tar.TypeReg:
			continue
		}
		content, err := io.ReadAll(r)
		if err := errors.Join(err, root.MkdirAll(path.Dir(h.Name), 0o755), root.WriteFile(h.Name, content, h.FileInfo().Mode().Perm())); err != nil {
			return err
		}
	}
}

// inTempDir calls f with a new folder, and deletes the folder afterwards.
func inTempDir(f func(dir string) error) error {
	dir, err := os.MkdirTemp("", "sluice-release-")
	if err != nil {
		return err
	}
	return errors.Join(f(dir), os.RemoveAll(dir))
}
