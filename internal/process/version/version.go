// Package version says which build of Sluice this is.
package version

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
)

// The linker sets these: -ldflags "-X …/internal/process/version.release=v1.2.3".
var release, commit string

// String returns the release, or for a build without one the version that the
// Go module system knows, or "devel".
func String() string {
	if release != "" {
		return release
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return "devel"
}

// Revision returns the commit that this program was built from. The linker flag has priority, then
// the build information of the go command. Without both it is "unknown". An image cannot contain its
// own digest: the status of its pod has it, as imageID.
func Revision() string {
	if commit != "" {
		return commit
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return revisionIn(info)
	}
	return unknown
}

const unknown = "unknown"

// pseudoVersion is the end of a version that the go command makes for a commit without a tag. It
// consists of the time and the first digits of the commit.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})(?:\+|$)`)

// revisionIn returns the commit in the build information. After `go install ...@latest` only the
// version names it.
func revisionIn(info *debug.BuildInfo) string {
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		return m[1]
	}
	return unknown
}

// Line returns one line for --version: the program, its version, the commit and
// its Go.
func Line(program string) string {
	return fmt.Sprintf("%s %s (revision %s, %s, %s/%s)", program, String(), Revision(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
