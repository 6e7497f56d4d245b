package page

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-dev/sluice/internal/replay"
)

// CheckPath finds mistakes in the path of a page before a long replay. It refuses to overwrite a file that is not named
// like a page, such as a log.
func CheckPath(path string) error {
	if strings.HasPrefix(path, "-") { // "--html --hide-keys" would otherwise write a page with keys
		return fmt.Errorf("%s looks like a flag: write a name such as replay.html", path)
	}
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no folder %s: create it, or write another path", filepath.Dir(path))
	}
	old, err := os.Stat(path)
	if err == nil && old.IsDir() {
		return fmt.Errorf("%s is a folder: add a name such as replay.html", path)
	}
	if name := strings.ToLower(path); strings.HasSuffix(name, ".html") || strings.HasSuffix(name, ".htm") {
		return nil
	}
	if err == nil && old.Mode().IsRegular() && old.Size() > 0 {
		return fmt.Errorf("the page would overwrite %s: write a name such as replay.html", path)
	}
	return nil
}

// WriteFile writes the page of a result to a file.
func WriteFile(path string, r *replay.Result) error {
	var text bytes.Buffer
	if err := Write(&text, r); err != nil {
		return err
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
