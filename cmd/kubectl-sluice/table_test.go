package main

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestTableLoadNamesMistakesWithoutThePassword(t *testing.T) {
	for _, name := range []string{"PGHOST", "PGDATABASE", "PGSERVICE"} {
		t.Setenv(name, "")
	}
	for args, want := range map[string]string{
		"shop/customers -":                                            "write table load [NAMESPACE/]NAME FILE",
		"load shop/customers -":                                       "add --postgres-url, or set PGHOST",
		"load shop/customers - -n blog":                               "remove one of the namespaces",
		"load Customers -":                                            "in lower case",
		"load shop/customers postgres://u:secret@h/d":                 "write --postgres-url 'URL'",
		"load shop/customers - -postgres-url=postgres://u:secret@h/d": "a flag is misspelled",
		"load shop/customers - --postgres-url postgres://u:se/cret@h": "percent-encode",
	} {
		var out strings.Builder
		code := run(t.Context(), strings.Fields("table "+args), plugin.Options{In: strings.NewReader(""), Out: &out}, &out)
		if code == 0 || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "cret") {
			t.Errorf("%s: exit code %d: %s", args, code, &out)
		}
	}
}
