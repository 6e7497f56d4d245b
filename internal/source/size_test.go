package source_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestAFileThatWouldFillTheMemoryIsRefused(t *testing.T) {
	const (
		head  = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: web}\nspec:\n  limits:\n"
		plain = head + "  - {name: all, rate: {requests: 10, per: 1s}}\n"
		other = plain + "---\napiVersion: v1\nkind: Other\n"
	)
	shared := head + `  - {name: all, rate: &rate {requests: 10, per: 1s}, when: &when ["request.path.startsWith('/` + strings.Repeat("x", 500) + `')"]}` + "\n"
	nested := other + "a0: &a0 [x, x]\n"
	for i := 1; i < 30; i++ {
		shared += fmt.Sprintf("  - {name: l%d, rate: *rate, when: *when}\n", i)
		nested += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 9))
	}
	for name, c := range map[string]struct{ text, cause string }{
		"limits that share their fields": {shared, ""},
		"a long text of another kind":    {other + "data: " + strings.Repeat("x", 2<<20) + "\n", ""},
		"a text that is too long":        {other + "data: " + strings.Repeat("x", 25<<20) + "\n", "more than 24 MiB"},
		"aliases of a long text":         {other + "data: [&a " + strings.Repeat("x", 100_000) + strings.Repeat(", *a", 4000) + "]\n", "its aliases repeat more than"},
		"aliases of aliases":             {nested, "its aliases repeat more than"},
		"a long list":                    {other + "data: [" + strings.Repeat("0,", 4<<20) + "]\n", "more than 1000000 lines and values"},
		"nested lists":                   {other + "data:\n" + strings.Repeat(strings.Repeat("- ", 1000)+"0\n", 2000), "more than 1000000 lines and values"},
		"many documents":                 {plain + strings.Repeat("---\n#\n", 100_000), "more than 100000 documents"},
	} {
		dir := t.TempDir()
		write(t, dir, map[string]string{"web.yaml": c.text})
		_, err := newFiles(t, dir, nil).Load(t.Context())
		if (err == nil) != (c.cause == "") || err != nil && !strings.Contains(err.Error(), c.cause) {
			t.Errorf("%s: error %.300v, want %q in it", name, err, c.cause)
		}
	}
}
