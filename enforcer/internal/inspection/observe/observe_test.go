package observe

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/rls"
)

func TestEachProblemOfAProxyHasACorrection(t *testing.T) {
	for _, p := range []httpcheck.Problem{httpcheck.UntrustedProxy, httpcheck.NoPath, httpcheck.NoClient, httpcheck.HeadersDisagree, httpcheck.Problem(rls.UnreadableDescriptor)} {
		if text := correction(p); !strings.Contains(text, ": ") {
			t.Errorf("%s: %q does not say what to change", p, text)
		}
	}
}
