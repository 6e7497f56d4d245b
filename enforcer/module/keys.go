package main

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// keysPoll is how often the module looks for gossip keys that have not arrived yet.
const keysPoll = 250 * time.Millisecond

// keysPending reports whether the gossip keys are still to come: their file is empty, or its folder is. A pod sees
// an empty folder if it starts before the manager has filled the Secret. Any other missing file is a mistake.
func keysPending(path string) bool {
	if path == "" {
		return false
	}
	text, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return err == nil && len(bytes.TrimSpace(text)) == 0
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	// The kubelet's own entries, such as ..data, begin with two dots.
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), "..") })
}

// awaitKeys waits while the gossip keys are pending. It returns false if ctx ends first.
func awaitKeys(ctx context.Context, path string) bool {
	for keysPending(path) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(keysPoll):
		}
	}
	return true
}
