package files_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/source/files"
)

func TestATextHasTheChecksOfAFile(t *testing.T) {
	const good = `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web},
  spec: {limits: [{name: l, rate: {requests: 1, per: 1s}, when: ["true"]}]}}`
	if s, err := files.Parse(t.Context(), "text", []byte(good)); err != nil || s.Domain("default.web") == nil {
		t.Errorf("error %v, want the domain default.web", err)
	}
	for text, want := range map[string]string{
		strings.Replace(good, "1s", "soon", 1): "spec.limits[0].rate.per",
		strings.Replace(good, "true", "1", 1):  "text, document 1 (default/web): Invalid",
		good + "\n---\n" + good:                "text, document 2",
		strings.Replace(good, "true", `request.path.matches(r'^[\\pL\\pN]{1,200}$')`, 1): "BudgetExceeded",
	} {
		if _, err := files.Parse(t.Context(), "text", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
}
