package page

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// CheckPath finds mistakes in the path of a page before a long log is read. It refuses to overwrite a file that is not named
// like a page, such as a log. Errors propose the example as a name.
func CheckPath(path, example string) error {
	if strings.HasPrefix(path, "-") { // "--html --hide-keys" would otherwise write a page with keys
		return fmt.Errorf("%s looks like a flag: write a name such as %s", path, example)
	}
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no folder %s: create it, or write another path", filepath.Dir(path))
	}
	old, err := os.Stat(path)
	if err == nil && old.IsDir() {
		return fmt.Errorf("%s is a folder: add a name such as %s", path, example)
	}
	if name := strings.ToLower(path); strings.HasSuffix(name, ".html") || strings.HasSuffix(name, ".htm") {
		return nil
	}
	if err == nil && old.Mode().IsRegular() && old.Size() > 0 {
		return fmt.Errorf("the page would overwrite %s: write a name such as %s", path, example)
	}
	return nil
}

// WriteFile writes the page to a file.
func (p Page) WriteFile(path string) error {
	var text bytes.Buffer
	if err := p.Write(&text); err != nil {
		return err
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
