package guide

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

func TestASleepRunsOnlyIfNoOutputCanReplaceIt(t *testing.T) {
	dir := t.TempDir()
	stage, err := program.NewStageIn(t.Context(), dir, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	r := Reader{T: t, Stage: stage, Path: []string{dir}}
	r.must(os.WriteFile(filepath.Join(dir, "sleep"), []byte("#!/bin/sh\necho \"$1\" >>slept\n"), 0o700))
	page := filepath.Join(dir, "page.md")
	r.must(os.WriteFile(page, []byte("```console"+`
$ sleep 1
$ echo ready
ready
$ sleep 2
$ touch slept
$ true
`+"```"), 0o600))

	r.Follow(page)

	if slept := r.read(filepath.Join(r.dir, "slept")); slept != "2\n" {
		t.Errorf("the sleeps %q have run, want only 2", slept)
	}
}

func TestADiffEditsASavedFile(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	r := Reader{T: t}
	r.must(os.WriteFile(page, []byte("```text list\na\nb\nc\nb\n```\n```diff list\n a\n-b\n+x\n+y\n```\n```console\n$ cat list\na x y c b\n```"), 0o600))

	r.Follow(page)
}
