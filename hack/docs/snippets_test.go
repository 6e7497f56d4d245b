package main

import (
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var goBlock = regexp.MustCompile("(?msi)^[ \t]*(?:```|~~~)[ \t]*go(?:lang)?\\b[^\n]*\n(.*?)^[ \t]*(?:```|~~~)")

// TestGoSnippetsAreExamples checks that each block of Go on a page is an excerpt of an Example function with an output.
// So go test compiles and runs it.
func TestGoSnippetsAreExamples(t *testing.T) {
	var examples []string
	for _, file := range filesEndingIn(t, "_test.go") {
		examples = append(examples, runningExamples(t, file)...)
	}
	snippets := 0
	for _, page := range filesEndingIn(t, ".md") {
		for _, match := range goBlock.FindAllStringSubmatch(read(t, page), -1) {
			snippets++
			snippet := withoutLayout(match[1])
			if !slices.ContainsFunc(examples, func(example string) bool { return strings.Contains(example, snippet) }) {
				t.Errorf("%s has a snippet that does not run: copy consecutive lines of an Example function that has an Output comment\n%s", page, match[1])
			}
		}
	}
	if snippets == 0 {
		t.Error("found no snippet")
	}
}

// filesEndingIn returns the files of the repository whose names have a suffix, except test data.
func filesEndingIn(t *testing.T, suffix string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && slices.Contains([]string{"bin", ".git", "testdata"}, entry.Name()) {
			return orSkip(err)
		}
		if file, err = filepath.Rel(root, file); strings.HasSuffix(file, suffix) {
			files = append(files, filepath.ToSlash(file))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// runningExamples returns the bodies of the examples in a file that go test runs without build tags.
func runningExamples(t *testing.T, file string) (bodies []string) {
	t.Helper()
	source := read(t, file)
	if !strings.Contains(source, "\nfunc Example") {
		return nil
	}
	if built, err := build.Default.MatchFile(filepath.Join(root, path.Dir(file)), path.Base(file)); err != nil || !built {
		return nil
	}
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, file, source, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, example := range doc.Examples(parsed) {
		if example.Output != "" {
			bodies = append(bodies, withoutLayout(source[positions.Position(example.Code.Pos()).Offset:positions.Position(example.Code.End()).Offset]))
		}
	}
	return bodies
}

// withoutLayout returns code without indentation and empty lines. Each line stands between two line breaks.
func withoutLayout(code string) string {
	text := "\n"
	for line := range strings.Lines(code) {
		line = strings.TrimSpace(line)
		if line != "" {
			text += line + "\n"
		}
	}
	return text
}
