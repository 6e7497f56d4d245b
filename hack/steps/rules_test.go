package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

func TestCheck(t *testing.T) {
	for code, want := range map[string]string{
		"a, b = 1, false":                      unrelatedValues,
		"a, b := make(x), make(y)":             unrelatedValues,
		"a, b, c := f(1), f(2), f(3)":          unrelatedValues,
		"if a, b := f(), g(); a {}":            unrelatedValues,
		"if refresh(); ok {}":                  hiddenStep,
		"if n++; n > 1 {}":                     hiddenStep,
		"switch s.done = true; {}":             hiddenStep,
		"for send(); busy; send() {}":          hiddenStep,
		"got, want := f(), 1":                  "",
		"a, b := f()":                          "",
		"h[i], h[j] = h[j], h[i]":              "",
		"a, b = b, a%b":                        "",
		"x, y := a.Key, b.Key":                 "",
		"head, rest := s[:i], s[i:]":           "",
		"low, high := min(a, b), max(a, b)":    "",
		"if n := f(); n > 0 {}":                "",
		"if s.n, err = f(); err != nil {}":     "",
		"for i, j := 0, n; ; i, j = i+1, 0 {}": "",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() { "+code+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		check(file, func(_ ast.Stmt, advice string) { got += advice })
		if got != want {
			t.Errorf("%s: %q, want %q", code, got, want)
		}
	}
}
