package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestATestMayNotSkipItself(t *testing.T) {
	r := newReport(io.Discard, false)
	r.add(event{Action: "output", Package: "a", Test: "TestHidden", Output: "needs -million\n"})
	r.add(event{Action: "skip", Package: "a", Test: "TestHidden"})
	err := r.checkAllRan([]pkg{{dir: "a", tests: []test{{name: "TestHidden"}}}})
	if got := fmt.Sprint(err); !strings.Contains(got, "TestHidden of a skipped itself") || !strings.Contains(got, "needs -million") {
		t.Errorf("the error is %q, want one with the test and its reason", got)
	}
}
