package journal_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
)

// open opens a journal that can be written.
func open(t *testing.T, dir string) *journal.Journal {
	t.Helper()
	j := journal.Open(dir, slog.New(slog.DiscardHandler))
	if j.Failed() {
		t.Fatal("cannot write the journal")
	}
	return j
}

func TestLoadReturnsTheLastContent(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "folder")
	j := open(t, dir)
	if got, err := j.Load(journal.Document); got != nil || err != nil {
		t.Errorf("Load() of an empty journal = %q, %v, want nothing", got, err)
	}
	for _, content := range []string{"first, and rather long", "second"} {
		j.Save(journal.Document, []byte(content))
		if got, err := open(t, dir).Load(journal.Document); string(got) != content || err != nil {
			t.Errorf("Load() = %q, %v, want %q", got, err, content)
		}
	}
	if got, err := j.Load(journal.Peers); got != nil || err != nil {
		t.Errorf("Load() of another record = %q, %v, want nothing", got, err)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 1 {
		t.Errorf("%d files in the folder (%v), want one", len(files), err)
	}
}

func TestLoadIgnoresAnIncompleteFile(t *testing.T) {
	dir := t.TempDir()
	j := open(t, dir)
	j.Save(journal.Document, []byte("whole"))
	if err := os.WriteFile(filepath.Join(dir, "document.part"), []byte("ha"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := open(t, dir).Load(journal.Document); string(got) != "whole" || err != nil {
		t.Errorf("Load() = %q, %v, want the whole content", got, err)
	}
}

// A file in place of the folder stands for every disk that cannot be written, because tests may
// run as root.
func TestAJournalRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "journal")
		if err := os.WriteFile(dir, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		j := journal.Open(dir, slog.New(slog.NewTextHandler(&log, nil)))
		go j.Run(t.Context())
		j.Save(journal.Document, []byte("old"))
		j.Save(journal.Document, []byte("new"))
		j.Save(journal.Peers, []byte("a:1"))
		time.Sleep(time.Minute)
		synctest.Wait()
		if !j.Failed() {
			t.Error("the journal did not fail")
		}
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		for r, want := range map[journal.Record]string{journal.Document: "new", journal.Peers: "a:1"} {
			if got, err := j.Load(r); string(got) != want || err != nil || j.Failed() {
				t.Errorf("Load(%s) = %q, %v, want %q", r, got, err, want)
			}
		}
		if text := log.String(); strings.Count(text, "\n") != 2 || !strings.Contains(text, "level=WARN") || !strings.Contains(text, "complete again") {
			t.Errorf("want one warning, and one line after it, in the log:\n%s", text)
		}
	})
}

func TestAnUnreadableRecordIsAnError(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "document"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, dir).Load(journal.Document); err == nil {
		t.Error("Load of a folder has no error")
	}
}
