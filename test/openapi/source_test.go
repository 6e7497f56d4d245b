package openapi

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
)

// literals returns the strings in the code of some files, with struct tags.
func literals(t *testing.T, patterns ...string) (all []string) {
	for _, pattern := range patterns {
		files := must(filepath.Glob("../../" + pattern))
		if len(files) == 0 {
			t.Fatalf("no file matches %s", pattern)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			for node := range ast.Preorder(must(parser.ParseFile(token.NewFileSet(), file, nil, 0))) {
				if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					all = append(all, must(strconv.Unquote(literal.Value)))
				}
			}
		}
	}
	return all
}

// A new route or JSON field in the code fails this test, even if no call of TestDescription shows it.
func TestCodeHasNothingElse(t *testing.T) {
	t.Parallel()
	c := newChecker(t, start(t, enforcer.Options{Policies: policies}))

	routes := map[string]bool{}
	for _, text := range literals(t, "enforcer/internal/node/servers.go", "enforcer/internal/frontend/httpcheck/*.go") {
		if route := regexp.MustCompile(`^(?:[A-Z]+ )?(/\w[^{ ]*)`).FindStringSubmatch(text); route != nil {
			routes[route[1]] = true
		}
	}
	paths := map[string]bool{}
	for path := range c.doc.Paths.Map() {
		prefix, _, _ := strings.Cut(path, "{")
		paths[prefix] = true
	}
	if !maps.Equal(routes, paths) {
		t.Errorf("the code has the routes %q, and the description %q", slices.Sorted(maps.Keys(routes)), slices.Sorted(maps.Keys(paths)))
	}

	// Some answers are written without encoding/json, so their fields are in ordinary strings.
	field := regexp.MustCompile(`json:"(\w[\w-]*)|"(\w[\w-]*)":`)
	described := c.described()
	found := 0
	for _, text := range literals(t, "enforcer/internal/frontend/httpcheck/*.go",
		"internal/format/requestjson/*.go", "internal/format/quotafields/*.go", "internal/format/jsonhttp/*.go") {
		for _, match := range field.FindAllStringSubmatch(text, -1) {
			found++
			if !described["field "+match[1]+match[2]] {
				t.Errorf("the description lacks the field in %s", text)
			}
		}
	}
	if found == 0 {
		t.Error("the code has no JSON fields")
	}
}
