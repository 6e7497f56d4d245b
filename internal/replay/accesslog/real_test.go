package accesslog

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write testdata/entries.txt")

// realLogs returns the names of the logs of real proxies.
func realLogs(t testing.TB) []string {
	names, _ := filepath.Glob("testdata/*.log")
	if len(names) == 0 {
		t.Fatal("no logs in testdata")
	}
	return names
}

func read(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRealLogs(t *testing.T) {
	var got strings.Builder
	for _, name := range realLogs(t) {
		r := open(t, read(t, name), Options{})
		entries := collect(t, r, describe)
		s := r.Summary()
		if s.Requests != 3 || s.Unreadable != 0 || !strings.Contains(entries[0], "/slow") && s.Formats[Combined] == 0 && s.Has.Duration {
			t.Errorf("%s: want three requests, the slow one first: %q, %+v", name, entries, s)
		}
		fmt.Fprintf(&got, "%s: %v, %d messages, whole seconds %v\n%+v\n%s\n\n",
			filepath.Base(name), s.Formats, s.Messages, s.WholeSeconds, s.Has, strings.Join(entries, "\n"))
	}
	if *update {
		if err := os.WriteFile("testdata/entries.txt", []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(read(t, "testdata/entries.txt"), got.String()); diff != "" {
		t.Error(diff)
	}
}
