package testfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

var (
	isYAML   = regexp.MustCompile(`(?i)\.ya?ml$`)
	isTest   = regexp.MustCompile(`(?i)_test\.ya?ml$`)
	hasTests = regexp.MustCompile(`(?ms)^policies:.*^tests:|^tests:.*^policies:`)
)

// Find returns the files among some paths, and the files *_test.yaml below the folders among them. It skips hidden names.
// A folder without tests is an error, and so is a test file whose name would keep it from running.
func Find(paths []string) (all []string, _ error) {
	for _, path := range paths {
		found := []string{filepath.Clean(path)}
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			found, err = findBelow(path)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

func findBelow(folder string) (found []string, _ error) {
	root := folder + string(filepath.Separator) // so that the folder may be a link
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		switch hidden := strings.HasPrefix(entry.Name(), "."); {
		case hidden && entry.IsDir():
			return fs.SkipDir
		case hidden || entry.IsDir():
		case isTest.MatchString(path):
			found = append(found, path)
		case isYAML.MatchString(path) && looksLikeTests(path):
			return fmt.Errorf("%s has tests that would not run: end its name with _test.yaml", path)
		}
		return nil
	})
	if err == nil && found == nil {
		err = fmt.Errorf("%s has no tests: add a file whose name ends with _test.yaml", folder)
	}
	return found, err
}

func looksLikeTests(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxSize {
		return false
	}
	text, err := textfile.ReadFile(path)
	return err == nil && hasTests.Match(text)
}
