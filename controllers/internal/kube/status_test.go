package kube

import (
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

func TestShorten(t *testing.T) {
	tests := map[string]struct {
		text string
		n    int
		want string
	}{
		"a short text stays":                {"abcdef", 6, "abcdef"},
		"a long text ends with an ellipsis": {"abcdefg", 6, "abc…"},
		"a character is never cut":          {"aééé", 6, "aé…"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if got := Shorten(tc.text, tc.n); got != tc.want {
				t.Errorf("shorten(%q, %d) = %q, want %q", tc.text, tc.n, got, tc.want)
			}
		})
	}
	rapid.Check(t, func(t *rapid.T) {
		text, n := rapid.String().Draw(t, "text"), rapid.IntRange(3, 40).Draw(t, "n")
		if got := Shorten(text, n); len(got) > n || !utf8.ValidString(got) {
			t.Fatalf("shorten(%q, %d) = %q", text, n, got)
		}
	})
}

func TestEnumerate(t *testing.T) {
	tests := map[string]struct {
		list []string
		want string
	}{
		"one":             {[]string{"a"}, "a"},
		"three":           {[]string{"a", "b", "c"}, "a; b; c"},
		"more than three": {[]string{"a", "b", "c", "d", "e"}, "a; b; c; and 2 more"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if got := Enumerate(tc.list); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
