package plugin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/plugin"
)

func TestExplainShowsThePriceOfTheModel(t *testing.T) {
	path := files(t, `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: models, namespace: shop}
spec:
  usage:
    format: Auto
    prices:
    - {model: "*", input: "15", output: "75"}
    - {model: "small*", input: "0.25", cachedInput: "0.025", output: "2"}
  limits:
  - {name: spend, cost: usage.price, rate: {requests: 1000, per: 1h}}
`)
	for body, want := range map[string]string{
		`{"model": "small-2"}`: "price small* input 0.25, cachedInput 0.025, cacheWrite 0.25, output 2 per million tokens",
		"":                     "price * input 15, cachedInput 15, cacheWrite 15, output 75 per million tokens",
	} {
		r := requestjson.Request{Method: "POST", Path: "/"}
		if body != "" {
			r.JSON = []byte(body)
		}
		out, err := run(t, plugin.Options{Namespace: "shop"}, plugin.Explain{Question: ask("models", r), Files: path})
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("for the body %s, the error is %v, and the output lacks %q:\n%s", body, err, want, out)
		}
	}
}
