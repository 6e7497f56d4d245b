package expression

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheReferenceHasEveryVariableAndFunction(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/expressions.md")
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

func TestEachDocumentedSignatureCompilesWithAHeader(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/expressions.md")
	if err != nil {
		t.Fatal(err)
	}
	firstColumns := strings.Join(regexp.MustCompile("(?m)^\\| `[^|]*").FindAllString(string(page), -1), "")
	signatures := regexp.MustCompile("`(\\w+)\\(([\\w, ]*)\\)`").FindAllStringSubmatch(firstColumns, -1)
	if len(signatures) < len(strings.Fields(named)) {
		t.Fatalf("found only %d signatures", len(signatures))
	}
	var compiler Compiler
	for _, signature := range signatures {
		for _, number := range []string{"7", "40", "request.headers['x'].indexOf('@')"} {
			call := callWithHeader(signature[1], signature[2], number)
			e, err := compiler.Bool(call + " == " + call)
			if err != nil {
				t.Errorf("%s: %v", call, err)
			} else if steps := e.Size().Typical; steps > MaxCallCost/40 {
				t.Errorf("%s takes %d steps of a policy's budget, want at most %d", call, steps, MaxCallCost/40)
			}
		}
	}
}

// callWithHeader fills in a signature of the reference, with a header wherever the function allows one.
func callWithHeader(function, parameters, number string) string {
	const header = "request.headers['x']"
	arguments := map[string]string{
		"text": header, "separator": header, "value": header, "name": "'a'", "x": "x", "condition": "x == " + header,
		"start": number, "end": number, "position": number, "n": number,
		"old": "'-'", "new": "''", "entry": "'path'", "pattern": "'^a'", "bits4": "24", "bits6": "64", "networks": "['10.0.0.0/8']",
	}
	call := function + "(" + regexp.MustCompile(`\w+`).ReplaceAllStringFunc(parameters, func(name string) string { return arguments[name] }) + ")"
	switch {
	case parameters == "value", function == sha256Function:
		return call
	case function == anyCaseFunction:
		return "request.query." + call
	case function == valuesFunction, function == keysFunction, function == queryFunction:
		return "descriptor." + call
	case strings.HasPrefix(parameters, "x,"):
		return header + ".split(',')." + call
	}
	return header + "." + call
}
