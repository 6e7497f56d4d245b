package source

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

func TestAFilePausesLimitsEvenBesideAnInvalidOne(t *testing.T) {
	dir := t.TempDir()
	f, err := NewFiles(dir, "default", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	f.Standalone = true
	const valid = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: web}\nspec: {limits: [{name: l, rate: {requests: 1, per: 1s}}]}\n"
	for _, step := range []struct{ file, text, want string }{
		{"web.yaml", valid, "[paused false]"},
		{"web.yaml", "spec: {", "[error]"},
		{pauseFile, "", "[paused true error]"},
		{"web.yaml", valid, "[paused true]"},
	} {
		before := f.look()
		if err := os.WriteFile(filepath.Join(dir, step.file), []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		var got []string
		f.reload(t.Context(), func(u Update) {
			if u.Err != nil {
				got = append(got, "error")
			} else {
				got = append(got, fmt.Sprint("paused ", u.Document.Paused))
			}
		})
		if fmt.Sprint(got) != step.want || f.look() == before {
			t.Errorf("after %s is written, the updates are %v, want %s and a change for the watcher", step.file, got, step.want)
		}
	}
}
