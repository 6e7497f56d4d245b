package page

import (
	"bytes"
	"fmt"
	"os"
	"strings"

	"github.com/sluice-dev/sluice/internal/replay"
)

// CheckPath returns an error if a page at path would overwrite a file that is not named like a page, such as a log.
func CheckPath(path string) error {
	if name := strings.ToLower(path); strings.HasSuffix(name, ".html") || strings.HasSuffix(name, ".htm") {
		return nil
	}
	if old, err := os.Stat(path); err == nil && old.Mode().IsRegular() && old.Size() > 0 {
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
