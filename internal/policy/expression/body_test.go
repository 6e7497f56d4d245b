package expression

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

func TestFieldsOfTheBody(t *testing.T) {
	body := request.Values{"model": "small", "params.name": "search", "messages.0.role": "user"}
	for source, want := range map[string]string{
		"request.json['model']": "small", "request.json.model": "small", "request.json['missing']": "",
		"request.json['params.name']": "search", "request.json['params']['name']": "search",
		"request.json['messages.0.role']": "user", "request.json['messages'][0]['role']": "user",
	} {
		var c Compiler
		e, err := c.String(source)
		interpreted, _, _ := c.ProperString(source)
		if err != nil || !e.Reads().JSON {
			t.Fatalf("%s does not read the body: %v", source, err)
		}
		for _, e := range []*String{e, interpreted} {
			known, err := e.Eval(&Input{HTTP: &request.HTTP{JSON: body}})
			unknown, _ := e.Eval(&Input{HTTP: &request.HTTP{}})
			if known != want || unknown != "" || err != nil {
				t.Errorf("%s is %q, and %q without a body, want %q: %v", source, known, unknown, want, err)
			}
		}
	}
}

func TestAConditionOnAnUnknownBodyIsTrue(t *testing.T) {
	kinds := map[bool]bool{}
	for source, withoutBody := range map[string]bool{
		"request.json['model'] == 'large'":                             true,
		"!(request.json['model'] != 'large')":                          true,
		"request.json['model'] in ['large', 'huge']":                   true,
		"request.json['model'].split('-').exists(p, p == 'large')":     true,
		"request.method == 'POST' && request.json['model'] == 'large'": false, // it never reads the field
	} {
		e, err := new(Compiler).Bool(source)
		if err != nil {
			t.Fatal(err)
		}
		kinds[e.native != nil] = true
		in := &Input{HTTP: &request.HTTP{Method: "GET"}}
		if got, err := e.Eval(in); got != withoutBody || err != nil {
			t.Errorf("%s is %t without a body: %v", source, got, err)
		}
		in.HTTP.JSON = request.Values{"model": "small"}
		if got, err := e.Eval(in); got || err != nil {
			t.Errorf("%s is %t for another model: %v", source, got, err)
		}
	}
	if len(kinds) != 2 {
		t.Error("the table needs native and interpreted conditions")
	}
}

// A proxy keeps only the fields that limits name, so it must know them before it reads the body.
func TestAFieldOfTheBodyNeedsALiteralName(t *testing.T) {
	for _, source := range []string{
		"request.json[request.path]", "request.json['a' + request.path]", "request.json['a'][request.path]", "request.json['']",
		"request.json.keys()[0]", "request.json.anyCase('a')", "string(size(request.json))", "[request.json][0]['a']",
	} {
		if _, err := new(Compiler).String(source); err == nil {
			t.Errorf("%s compiles", source)
		}
	}
	if _, err := new(Compiler).String("request.json[request.path]"); err == nil || !strings.Contains(err.Error(), "write request.json['model']") {
		t.Errorf("the error is %v", err)
	}
}
