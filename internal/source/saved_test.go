package source_test

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const plain = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: web}\nspec:\n  limits:\n  - name: all\n    rate: {requests: 10, per: 1s}\n"
	with := func(old, new string) string { return strings.ReplaceAll(plain, old, new) }
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(with("\n", "\r\n"))
	for name, c := range map[string]struct{ text, cause string }{
		"PowerShell":            {utf16, ""},
		"marks around it":       {"--- # the policy\n" + plain + "...\n# the end\n---\n", ""},
		"a byte-order mark":     {"\ufeff---\n" + plain, ""},
		"a merge key":           {with("{requests: 10, per: 1s}", "{<<: {requests: 5, per: 1s}, requests: 10}"), ""},
		"a key twice":           {with("per: 1s", "per: 1s, requests: 5"), `"requests" already set`},
		"UTF-16 without a mark": {utf16[2:], "is not a file of policies"},
		"a tab":                 {with("  limits", "\tlimits"), "line 5"},
		"a fence":               {"```yaml\n" + plain + "```\n", "cannot start any token"},
		"a no-break space":      {with("requests: ", "requests:\u00a0"), `requests:\u00a010`},
		"quotes":                {with("10", `"10"`), "remove the quotes"},
		"a constant in from":    {with("per: 1s}", "per: Day, from: {requests: '20'}}\n    algorithm: FixedWindow"), ""},
		"a leading zero":        {with("10", "010"), "remove the leading zero"},
	} {
		dir := t.TempDir()
		write(t, dir, map[string]string{"web.yaml": c.text})
		d, err := newFiles(t, dir, nil).Load(t.Context())
		if c.cause == "" && (err != nil || d.Policies[0].Limits[0].Rate.Requests != 10) {
			t.Errorf("%s: got %+v (%v), want 10 requests", name, d, err)
		}
		if c.cause != "" && (err == nil || !strings.Contains(err.Error(), c.cause)) {
			t.Errorf("%s: error %v, want %q in it", name, err, c.cause)
		}
	}
}
