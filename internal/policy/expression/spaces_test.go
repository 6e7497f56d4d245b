package expression_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

func TestClaimsWithSpaces(t *testing.T) {
	var c expression.Compiler
	for source, want := range map[string]string{
		"'write' in jwt['scope'].split(' ')":            "scope",
		"'write' in jwt.scope.lowerAscii().split(' ')":  "scope",
		"(' ' + jwt['scp'] + ' ').contains(' write ')":  "scp",
		"jwt['scope'] in ['read write']":                "scope",
		`jwt['scope'].matches(r'(^|\s)write')`:          "scope",
		"'write' in jwt['scope'].split(',')":            "",
		"jwt['scope'].matches('(^|[ ,])write')":         "",
		"jwt['scope'] == 'a' && request.path == '/a b'": "",
		"jwt['scope'].split(' '":                        "",
	} {
		if got := strings.Join(c.ClaimsWithSpaces(source), " "); got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}
