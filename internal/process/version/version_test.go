package version

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestTheLinkerHasTheFirstWord(t *testing.T) {
	defer func(r, c string) {
		release = r
		commit = c
	}(release, commit)
	release = "v1.2.3"
	commit = "4f2a"
	if got, want := Line("enforcer"), "enforcer v1.2.3 (revision 4f2a, go"; !strings.HasPrefix(got, want) {
		t.Errorf("%q does not begin with %q", got, want)
	}
	release = ""
	commit = ""
	if String() == "" || Revision() == "" {
		t.Errorf("version %q and revision %q of a build without, want words", String(), Revision())
	}
}

func TestRevisionIn(t *testing.T) {
	checkout := []debug.BuildSetting{{Key: "vcs.revision", Value: "4f2a"}}
	for _, tc := range []struct {
		version  string
		settings []debug.BuildSetting
		want     string
	}{
		{"v0.0.0-20261222150000-0123456789ab", nil, "0123456789ab"},
		{"v1.2.4-0.20261222150000-0123456789ab+dirty", nil, "0123456789ab"},
		{"v1.2.4-0.20261222150000-0123456789ab", checkout, "4f2a"},
		{"v1.2.3", nil, "unknown"},
		{"(devel)", nil, "unknown"},
	} {
		if got := revisionIn(&debug.BuildInfo{Main: debug.Module{Version: tc.version}, Settings: tc.settings}); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.version, got, tc.want)
		}
	}
}
