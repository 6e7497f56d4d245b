package seal

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A pod that starts after a renewal has only the new key, so the others use it at once.
func TestARenewedSecret(t *testing.T) {
	open := func(secret []byte) *File {
		path := filepath.Join(t.TempDir(), "tls.key")
		os.WriteFile(path, secret, 0o600)
		f, err := OpenDerived(path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	renewed := bytes.Repeat([]byte("new"), 20)
	old := open(bytes.Repeat([]byte("old"), 20))
	want := slices.Concat(open(renewed).Ring().Keys(), old.Ring().Keys())
	if err := old.apply(renewed); err != nil || !slices.Equal(old.Ring().Keys(), want) {
		t.Errorf("keys %v (%v), want %v", old.Ring().Keys(), err, want)
	}
}
