package files_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/source/files"
)

func TestErrorsShowTheCorrectedLine(t *testing.T) {
	const head = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: web}\nspec:\n  limits:\n  - name: l\n"
	for wrong, right := range map[string]string{
		"rate: {requests: 10, per: 60}":  "rate: {requests: 10, per: 60s}",
		"rate: 10/m":                     "rate: {requests: 10, per: 1m}",
		"rate: 100r/s":                   "rate: {requests: 100, per: 1s}",
		"rate: 5 per day":                "rate: {requests: 5, per: 24h}",
		"rate: 10":                       "rate: {requests: 10, per: 1s}",
		"cost: 5":                        `cost: "5"`,
		"key: source.address":            `key: ["source.address"]`,
		`key: "source.address"`:          `key: ["source.address"]`,
		"when: request.method == 'POST'": `when: ["request.method == 'POST'"]`,
		"when: 'x' in request.headers":   `when: ["'x' in request.headers"]`,
		"key: [request.headers['x-api-key'], \"request.path\"]": `key: ["request.headers['x-api-key']", "request.path"]`,
		"cost: request.method == 'GET' ? 1 : 5":                 `cost: "request.method == 'GET' ? 1 : 5"`,
	} {
		text := func(line string) []byte {
			if !strings.HasPrefix(line, "rate") {
				line += "\n    rate: {requests: 10, per: 1s}"
			}
			return []byte(head + "    " + line + "\n")
		}
		if _, err := files.Parse(t.Context(), "text", text(wrong)); err == nil || !strings.HasSuffix(err.Error(), "line 7: write: "+right) {
			t.Errorf("%s has the error %v, want %s", wrong, err, right)
		}
		if _, err := files.Parse(t.Context(), "text", text(right)); err != nil {
			t.Errorf("%s: %v", right, err)
		}
	}
}

func TestNoSampleHasAWarning(t *testing.T) {
	for _, folder := range []string{"../../../config/samples", "../../../config/cookbook", "../../../config/autoscaling/queue.yaml"} {
		if s, err := files.Load(t.Context(), folder); err != nil {
			t.Error(err)
		} else if warnings := s.Warnings(); len(warnings) > 0 {
			t.Errorf("%s has the warnings %q", folder, warnings)
		}
	}
}
