package textfile

import (
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
)

func TestReadConvertsAllVisibleFilesToUTF8(t *testing.T) {
	for _, saved := range []string{"é", "\xef\xbb\xbfé", "\xff\xfe\xe9\x00", "\xfe\xff\x00\xe9"} {
		folder := t.TempDir()
		file := &fstest.MapFile{Data: []byte(saved)}
		if err := os.CopyFS(folder, fstest.MapFS{"a": file, "sub/b": file, "..data/a": file}); err != nil {
			t.Fatal(err)
		}
		want := []File{{filepath.Join(folder, "a"), []byte("é")}, {filepath.Join(folder, "sub", "b"), []byte("é")}}
		if got, err := Read(folder); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %q, %v; want %q", saved, got, err, want)
		}
	}
}

func TestAStreamLosesItsByteOrderMark(t *testing.T) {
	for _, saved := range []string{"id", "\xff\xfei\x00d\x00", "\xfe\xff\x00i\x00d", "\ufeffid"} {
		if got, err := io.ReadAll(NewReader(strings.NewReader(saved))); err != nil || string(got) != "id" {
			t.Errorf("%q: got %q, %v; want id", saved, got, err)
		}
	}
}
