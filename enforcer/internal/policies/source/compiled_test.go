package source

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"weak"
)

func TestAnEnforcerReleasesTheSchemaBetweenLoads(t *testing.T) {
	const text = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: web}\nspec: {limits: [{name: l, rate: {requests: 1, per: 1s}}]}\n"
	path := filepath.Join(t.TempDir(), "web.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f := NewFiles(path, "default", slog.New(slog.DiscardHandler))
	f.Standalone = true
	for range 2 {
		s, err := f.schema()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		used := weak.Make(s)
		runtime.GC()
		if used.Value() != nil {
			t.Fatal("the schema is still in memory after a collection")
		}
	}
}
