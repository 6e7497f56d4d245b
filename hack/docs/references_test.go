package main

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

var (
	link       = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.+)$`)
	punctuated = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	// repositoryPath matches a path such as config/samples, also in a command.
	repositoryPath = regexp.MustCompile(`(?:^|[\s` + "`" + `(="'])(?:\./)?((?:api|charts|cmd|config|controllers|docs|enforcer|hack|internal|plugin|test|client)(?:/[\w./-]*[\w/])?)`)
	makeTarget     = regexp.MustCompile("(?:`| {4})make ([a-z][a-z0-9-]*)")
	goTest         = regexp.MustCompile("go test [^`\n]*")
	testPattern    = regexp.MustCompile(`-(run|bench) ([\w/|]+)`)
	testFunction   = regexp.MustCompile(`(?m)^func (?:Test|Benchmark)(\w+)`)
)

// TestReferences checks that the pages name only what exists: files and folders, sections,
// targets of make, and tests.
func TestReferences(t *testing.T) {
	makefile := read(t, "Makefile")
	pages := 0
	err := filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && (entry.Name() == "bin" || entry.Name() == ".git") {
			return orSkip(err)
		}
		page, err := filepath.Rel(root, file)
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		pages++
		page = filepath.ToSlash(page)
		text := read(t, page)
		for _, match := range link.FindAllStringSubmatch(text, -1) {
			checkLink(t, page, match[1])
		}
		for _, match := range repositoryPath.FindAllStringSubmatch(text, -1) {
			if !exists(match[1]) && !exists(path.Join(path.Dir(page), match[1])) {
				t.Errorf("%s names %s, which does not exist", page, match[1])
			}
		}
		for _, match := range makeTarget.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(makefile, "\n"+match[1]+":") {
				t.Errorf("%s names make %s, which the Makefile lacks", page, match[1])
			}
		}
		for _, command := range goTest.FindAllString(text, -1) {
			checkTests(t, page, command)
		}
		return nil
	})
	if err != nil || pages < 10 {
		t.Fatalf("found %d pages, %v", pages, err)
	}
}

// orSkip returns err, or the error that makes filepath.WalkDir skip a folder.
func orSkip(err error) error {
	if err != nil {
		return err
	}
	return fs.SkipDir
}

// checkLink checks the file and the section of a relative link.
func checkLink(t *testing.T, page, target string) {
	t.Helper()
	if strings.Contains(target, "://") {
		return
	}
	file, section, _ := strings.Cut(target, "#")
	file = path.Join(path.Dir(page), file)
	if strings.HasPrefix(target, "#") {
		file = page
	}
	switch {
	case !exists(file):
		t.Errorf("%s links to %s, which does not exist", page, target)
	case section != "" && !hasSection(read(t, file), section):
		t.Errorf("%s links to %s, but that page has no such section", page, target)
	}
}

// hasSection reports whether a page has a heading with this anchor. GitHub derives the anchor
// from the heading. A section that has moved leaves its anchor behind.
func hasSection(text, anchor string) bool {
	for _, match := range heading.FindAllStringSubmatch(text, -1) {
		title := punctuated.ReplaceAllString(strings.ToLower(match[1]), "")
		if strings.ReplaceAll(title, " ", "-") == anchor {
			return true
		}
	}
	return strings.Contains(text, `<a id="`+anchor+`">`)
}

// checkTests checks that a command of go test selects at least one test or benchmark.
func checkTests(t *testing.T, page, command string) {
	t.Helper()
	for _, selected := range testPattern.FindAllStringSubmatch(command, -1) {
		pattern := regexp.MustCompile(strings.SplitN(selected[2], "/", 2)[0])
		found := false
		for _, match := range repositoryPath.FindAllStringSubmatch(command, -1) {
			files, err := filepath.Glob(filepath.Join(root, match[1], "*_test.go"))
			if err != nil {
				t.Fatal(err)
			}
			for _, file := range files {
				text, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				for _, function := range testFunction.FindAllStringSubmatch(string(text), -1) {
					found = found || pattern.MatchString(function[1])
				}
			}
		}
		if !found {
			t.Errorf("%s: %q selects no test", page, command)
		}
	}
}

func exists(name string) bool {
	_, err := os.Stat(filepath.Join(root, filepath.FromSlash(name)))
	return err == nil
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTheIndexListsEachPage(t *testing.T) {
	index := read(t, "docs/README.md")
	for _, pattern := range []string{"*.md", "tutorials/*.md", "switch/*.md", "reference/*.md"} {
		pages, err := fs.Glob(os.DirFS(filepath.Join(root, "docs")), pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("found no page for %s: %v", pattern, err)
		}
		for _, page := range pages {
			hasMoved := strings.HasPrefix(read(t, "docs/"+page), "# This page has moved")
			if page != "README.md" && !hasMoved && !strings.Contains(index, "]("+page+")") {
				t.Errorf("docs/README.md has no link to %s", page)
			}
		}
	}
}

// Installed releases send their users to the newest manual, for example from an alert.
func TestTheLinksOfReleasesStillWork(t *testing.T) {
	for line := range strings.Lines(read(t, "hack/docs/testdata/released-links.txt")) {
		if !strings.HasPrefix(line, "#") {
			checkLink(t, "a release", strings.TrimSpace(line))
		}
	}
}
