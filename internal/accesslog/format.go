package accesslog

import (
	"fmt"
	"slices"
	"strings"
)

// Format is the name of a log format.
type Format string

// The formats.
const (
	Combined Format = "combined" // also the common format, and both with more fields at the end
)

// Formats returns the names of all formats.
func Formats() []string {
	return []string{string(Combined)}
}

func (f Format) check() error {
	if f != "" && !slices.Contains(Formats(), string(f)) {
		return fmt.Errorf("unknown log format %q: write one of %s", f, strings.Join(Formats(), ", "))
	}
	return nil
}
