package expression

import (
	"os"
	"regexp"
	"testing"
)

func TestTheReferenceHasEveryVariableAndFunction(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/expressions.md")
	if err != nil {
		t.Fatal(err)
	}
	env, err := newEnvironment()
	if err != nil {
		t.Fatal(err)
	}
	wanted := append([]string{}, variableNames[1:]...)
	isCallable := regexp.MustCompile(`^[a-z][\w.]*$`).MatchString // operators have names such as _+_
	for name, function := range env.Functions() {
		if isCallable(name) && !function.IsDeclarationDisabled() {
			wanted = append(wanted, name+"(")
		}
	}
	for _, name := range wanted {
		if !regexp.MustCompile(`(?m)^\| [^|]*\b` + regexp.QuoteMeta(name)).Match(page) {
			t.Errorf("docs/reference/expressions.md has no row for %s", name)
		}
	}
}
