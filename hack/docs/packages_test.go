package main

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

func TestArchitectureListsEveryFolder(t *testing.T) {
	_, tree, _ := strings.Cut(read(t, "docs/architecture.md"), "\n## Packages\n")
	tree, _, _ = strings.Cut(tree, "\n## ")
	for _, pattern := range []string{"internal/*", "enforcer/internal/*"} {
		folders, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(folders) == 0 {
			t.Fatalf("found no folder for %s: %v", pattern, err)
		}
		for _, folder := range folders {
			if !strings.Contains(tree, " "+path.Base(folder)+"/ ") {
				t.Errorf("the tree in docs/architecture.md lacks %s", folder)
			}
		}
	}
}
