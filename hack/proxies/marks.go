package main

import (
	"fmt"
	"regexp"
	"strings"
)

// waitMark begins a comment that says how to change its line so that requests can wait. Only envoy-ext-authz.yaml
// has such comments, because it has no generator.
const waitMark = "# to wait: "

var (
	lastNumber = regexp.MustCompile(`\d[\w.-]*(\D*)$`) // with its unit
	markedEnd  = regexp.MustCompile(`^\d[\w.-]*`)      // a reason may follow
	hops       = regexp.MustCompile(`hops=\d`)
)

// letWait makes the changes that the comments of a file mark, so the edit that is checked is the one that readers make.
func letWait(file, text string) (string, error) {
	var changed strings.Builder
	for line := range strings.Lines(text) {
		code, change, marked := strings.Cut(line, waitMark)
		if !marked {
			changed.WriteString(line)
			continue
		}
		edited := follow(strings.TrimSpace(change), code)
		if edited == code {
			return "", fmt.Errorf("%s: cannot make the change of %q", file, line)
		}
		changed.WriteString(edited + "\n")
	}
	return changed.String(), nil
}

// follow returns a line of a file after the change that its comment describes.
func follow(change, code string) string {
	if parameter, ok := strings.CutPrefix(change, "append "); ok {
		return hops.ReplaceAllString(code, "${0}"+parameter)
	}
	if value := markedEnd.FindString(change); value != "" {
		return lastNumber.ReplaceAllString(code, value+"${1}")
	}
	return code
}
