package expression

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheReferenceHasEveryVariableAndFunction(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/expressions.md")
	if err != nil {
		t.Fatal(err)
	}
	wanted := slices.Clone(variableNames[1:])
	for function := range strings.FieldsSeq(named) {
		wanted = append(wanted, function+"(")
	}
	for _, name := range wanted {
		if !regexp.MustCompile(`(?m)^\| [^|]*\b` + regexp.QuoteMeta(name)).Match(page) {
			t.Errorf("docs/reference/expressions.md has no row for %s", name)
		}
	}
}
