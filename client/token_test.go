package client

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheTokenFileIsReadAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := New(Options{Target: "127.0.0.1:1", TokenFile: path}); err == nil {
		t.Error("a missing file is no error")
	}
	synctest.Test(t, func(t *testing.T) {
		write("first\n")
		f, err := openTokenFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct{ written, sent string }{{"first\n", "first"}, {"second", "second"}, {"", "second"}, {"no token", "second"}} {
			write(step.written)
			time.Sleep(tokenInterval)
			if got, err := f.GetRequestMetadata(t.Context()); err != nil || got["sluice-token"] != step.sent {
				t.Errorf("the file has %q: got %v, %v", step.written, got, err)
			}
		}
	})
}
