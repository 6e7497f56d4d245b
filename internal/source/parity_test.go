package source_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func glob(t *testing.T, patterns ...string) []string {
	t.Helper()
	var all []string
	for _, pattern := range patterns {
		files, err := filepath.Glob("../../" + pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no file matches %s (%v)", pattern, err)
		}
		all = append(all, files...)
	}
	return all
}

// These tests compare files with the messages of the API server. The file source rejects every
// invalid policy with the same message. It ignores pools.
func TestInvalidFilesGetTheMessagesOfTheAPIServer(t *testing.T) {
	for _, file := range glob(t, "test/crd/invalid/*.yaml") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "kind: EnforcerPool") {
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			first, _, _ := strings.Cut(string(text), "\n")
			want, ok := strings.CutPrefix(first, "# want: ")
			if !ok {
				t.Fatal("the first line is not '# want: MESSAGE'")
			}
			if _, err := newFiles(t, file, nil).Load(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error\n  %v\nwant\n  %s", err, want)
			}
		})
	}
}

func TestValidFilesAreAccepted(t *testing.T) {
	for _, path := range append(glob(t, "test/crd/valid/*.yaml"), glob(t, "config/samples")...) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			document, err := newFiles(t, path, nil).Load(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := policy.Compile(document); err != nil {
				t.Error(err)
			}
		})
	}
}
