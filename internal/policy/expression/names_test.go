package expression_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// inBothForms returns a condition, and one with the same value that needs the interpreter.
func inBothForms(t *testing.T, source string) (both []*expression.Bool) {
	t.Helper()
	for _, source := range []string{source, "[" + source + "][0]"} {
		e, err := new(expression.Compiler).Bool(source)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		both = append(both, e)
	}
	return both
}

func TestKeysOfADescriptor(t *testing.T) {
	for source, want := range map[string]bool{
		"descriptor.keys() == ['client', 'empty', 'client']": true,
		"descriptor.keys() == ['client', 'client', 'empty']": false,
		"descriptor.keys() == ['client', 'empty']":           false,
		"descriptor.keys() != ['client']":                    true,
		"size(descriptor.keys()) == 3":                       true,
		"descriptor.keys()[3] == ''":                         true,
	} {
		for _, e := range inBothForms(t, source) {
			if got, err := e.Eval(sample()); got != want || err != nil {
				t.Errorf("%s = %v, %v, want %v", e.Source(), got, err, want)
			}
			if _, all := e.Lookups().Names(expression.DescriptorEntry); !all || !e.Reads().Descriptor {
				t.Errorf("%s does not read all entries", e.Source())
			}
		}
	}
}

func TestParameterInAnyCase(t *testing.T) {
	for _, e := range inBothForms(t, "request.query.anyCase('apikey') == 'A b'") {
		for _, query := range []request.Lookup{
			canonical.Query("x=1&apiKey=A+b&apikey=2"),
			canonical.Query("apikey=%zz&apikey=&API%4Bey=A%20b"),
			request.Values{"apikey": "2", "apiKey": "A b", "APIKEY": ""},
		} {
			if got, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Query: query}}); !got || err != nil {
				t.Errorf("%s = %v, %v for %v", e.Source(), got, err, query)
			}
		}
		if _, all := e.Lookups().Names(expression.Query); !all {
			t.Errorf("%s does not read all parameters, so clients would not send each spelling", e.Source())
		}
	}
}

func TestSearchesBelongToOneVariable(t *testing.T) {
	for source, want := range map[string]string{
		"request.headers.keys() == []":       "write descriptor.keys()",
		"{'a': 'b'}.keys() == []":            "write descriptor.keys()",
		"request.headers.anyCase('a') == ''": "write request.query.anyCase('name')",
	} {
		if _, err := new(expression.Compiler).Bool(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", source, err, want)
		}
	}
}
