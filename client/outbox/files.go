package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
)

// damagedFiles is the ending of the copies of what the outbox cannot read.
const damagedFiles = ".damaged"

// syncFile waits until a file or a folder is on the disk. A test replaces it.
var syncFile = (*os.File).Sync

// syncDir waits until the names in a folder are on the disk. Syncing a new file does not store its name.
func syncDir(dir string) error {
	if runtime.GOOS == "windows" { // it cannot sync a folder
		return nil
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(syncFile(f), f.Close())
}

// makeDir creates a folder and its parents. With sync, it waits until their names are on the disk.
func makeDir(dir string, sync bool) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := makeDir(parent, sync); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil || !sync {
		return err
	}
	return syncDir(parent)
}

// numberedPath returns the path of a file whose name is a number. The names sort like the numbers.
func numberedPath(dir string, number uint64, ending string) string {
	return filepath.Join(dir, fmt.Sprintf("%020d%s", number, ending))
}

// numberedFiles returns the numbers of the files with an ending, in ascending order.
func numberedFiles(dir, ending string) (numbers []uint64, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), ending)
		if number, err := strconv.ParseUint(name, 10, 64); ok && err == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers, err
}
