package source

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// file is a file as its folder lists it.
type file struct {
	path    string
	regular bool
}

// leftOut is a skipped file or object, with the reason.
type leftOut struct{ at, reason string }

func (l leftOut) String() string { return l.at + ": " + l.reason }

const subfolderReason = "subfolders are not read: move the policies to the folder itself"

// list returns the files to read, ordered by name, and the skipped ones. Like `kubectl apply
// -f` it ignores subfolders.
func list(root string) ([]file, []leftOut, error) {
	info, err := os.Stat(root)
	if err != nil {
		return nil, nil, fmt.Errorf("policies: %w", err)
	}
	if !info.IsDir() {
		return []file{{path: root, regular: info.Mode().IsRegular()}}, nil, nil
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		return nil, nil, fmt.Errorf("policies: %w", err)
	}
	var files []file
	var others []leftOut
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // files of editors and of mounted ConfigMaps
			continue
		}
		path := filepath.Join(root, e.Name())
		info, err := os.Stat(path) // follows links: a mounted ConfigMap consists of them
		if errors.Is(err, fs.ErrNotExist) {
			others = append(others, leftOut{path, "the link points to no file"})
			continue
		}
		if err != nil {
			return nil, nil, fmt.Errorf("policies: %w", err)
		}
		if reason := otherThanPolicies(info, e.Name()); reason != "" {
			others = append(others, leftOut{path, reason})
			continue
		}
		files = append(files, file{path: path, regular: true})
	}
	return files, others, nil
}

// otherThanPolicies returns why a file in the folder is skipped, or "" if it may have policies.
func otherThanPolicies(info fs.FileInfo, name string) string {
	extension := strings.ToLower(filepath.Ext(name))
	switch {
	case info.IsDir():
		return subfolderReason
	case !info.Mode().IsRegular():
		return "this is not a regular file"
	case name == pauseFile:
		return "this file pauses all limits of an enforcer"
	case !slices.Contains([]string{".yaml", ".yml", ".json"}, extension):
		return "policies must be in files with the extension .yaml, .yml or .json"
	case strings.EqualFold(strings.TrimSuffix(name, filepath.Ext(name)), "kustomization"):
		return "a kustomization file has no policies"
	}
	return ""
}

// signature returns the files with hashes of their contents. Sizes and dates would miss some changes.
func (f *Files) signature() string {
	files, _, err := list(f.path)
	text := fmt.Appendln(nil, err)
	for _, one := range files {
		if one.regular { // a pipe can be read only once
			content, err := textfile.ReadFile(one.path)
			text = fmt.Appendf(text, "%q %x %v\n", one.path, sha256.Sum256(content), err)
		}
	}
	return string(text)
}
