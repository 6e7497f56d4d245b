package observe

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
)

// A proxy may send the path in the family of headers that its URL excludes.
func TestTheWarningAboutAMissingPathNamesTheParameterHeaders(t *testing.T) {
	text := correction(httpcheck.NoPath)
	for _, want := range []string{"headers=x-forwarded", "headers=x-original"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q lacks %s", text, want)
		}
	}
}

func TestEachProblemOfAProxyHasACorrection(t *testing.T) {
	for _, p := range []httpcheck.Problem{httpcheck.UntrustedProxy, httpcheck.NoPath, httpcheck.NoClient, httpcheck.HeadersDisagree, httpcheck.Problem(rls.UnreadableDescriptor)} {
		if text := correction(p); !strings.Contains(text, ": ") {
			t.Errorf("%s: %q does not say what to change", p, text)
		}
	}
}
