package textfile

import (
	"errors"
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

func TestAStreamOfUTF16NeedsNoByteOrderMark(t *testing.T) {
	for _, saved := range []string{"id", "\xff\xfei\x00d\x00", "\xfe\xff\x00i\x00d", "i\x00d\x00", "\x00i\x00d"} {
		if got, err := io.ReadAll(NewReader(strings.NewReader(saved), []byte(saved))); err != nil || string(got) != "id" {
			t.Errorf("%q: got %q, %v; want id", saved, got, err)
		}
	}
}

func TestExplainNamesTheLineAndTheCause(t *testing.T) {
	invalid := errors.New("invalid YAML")
	for text, want := range map[string]string{
		"a:\n \tb: 1":          "line 2 of the file has a tab",
		"```yaml":              "line 1 of the file is a Markdown fence",
		"# \u00a0\na:\u00a0 1": "line 2 of the file has a no-break space",
		"a\x00:\x00":           "line 1 of the file has zero bytes",
	} {
		if err := Explain(invalid, []byte(text)); !errors.Is(err, invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
		if err := Explain(nil, []byte(text)); err != nil {
			t.Errorf("%q: got %v, want no error", text, err)
		}
	}
}
