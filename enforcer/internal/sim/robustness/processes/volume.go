package processes

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
)

// volume is the storage folder of a node.
type volume string

// files is the content of a volume, by file name.
type files map[string][]byte

// snapshot copies a volume that is in use. It reads until two copies are equal, because a copy that overlaps
// a write could be in a state that no crash leaves behind.
func (v volume) snapshot() (files, error) {
	var last files
	for {
		next, err := v.read()
		if err != nil || last != nil && maps.EqualFunc(last, next, bytes.Equal) {
			return next, err
		}
		last = next
	}
}

func (v volume) read() (files, error) {
	entries, err := os.ReadDir(string(v))
	if err != nil {
		return nil, err
	}
	content := files{}
	for _, e := range entries {
		if content[e.Name()], err = os.ReadFile(filepath.Join(string(v), e.Name())); err != nil {
			return nil, err
		}
	}
	return content, nil
}

// replace gives the volume another content.
func (v volume) replace(content files) error {
	if err := os.RemoveAll(string(v)); err != nil {
		return err
	}
	if err := os.Mkdir(string(v), 0o700); err != nil {
		return err
	}
	for name, data := range content {
		if err := os.WriteFile(filepath.Join(string(v), name), data, 0o600); err != nil {
			return err
		}
	}
	return nil
}
