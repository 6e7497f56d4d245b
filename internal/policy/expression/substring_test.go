package expression_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestASubstringWithoutALiteralEndIsBounded(t *testing.T) {
	for source, want := range map[string]string{
		"request.path.substring(7)":                            "example",
		"request.path.substring(1, request.path.indexOf('@'))": "alice",
	} {
		e, err := new(expression.Compiler).String(source)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		eval := func(name string) (string, error) {
			return e.Eval(&expression.Input{HTTP: &request.HTTP{Path: "/" + name + "@example"}, Budget: new(expression.Budget)})
		}
		if got, err := eval("alice"); got != want || err != nil {
			t.Errorf("%s is %q, %v, want %q", source, got, err, want)
		}
		if _, err := eval(strings.Repeat("a", 8000)); err != nil {
			t.Errorf("%s fails for a text as long as a large token: %v", source, err)
		}
		if _, err := eval(strings.Repeat("a", expression.MaxCost)); err == nil {
			t.Errorf("%s does not stop at the cost limit", source)
		}
	}
}
