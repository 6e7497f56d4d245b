package canonical_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

func TestValuesOfAParameter(t *testing.T) {
	for query, want := range map[canonical.Query][3]string{ // for each Spelling
		"":                 {"", "", ""},
		"a_b=1&a_bc=2&a=3": {"1", "1", "1"},
		"%61_b=x+y":        {"x y", "x y", "x y"},
		"a_b=1&a_b=2":      {"1|2", "1|2", "1|2"},
		"a_b&a_b=2":        {"|2", "|2", "|2"},
		"A_B=1":            {"", "1", "1"},
		"a_b%5B%5D=1":      {"|1", "|1", "1"},
		"a_b[7]=1":         {"|1", "|1", "1"},
		"+a.b=1":           {"|1", "|1", "1"},
		"a_b=1;x":          {"|1|1;x", "|1|1;x", "|1|1;x"},
		"x=1;a_b=2&a_b=3":  {"2|3", "2|3", "2|3"},
		"a_b=%41%":         {"|%41%|A%", "|%41%|A%", "|%41%|A%"},
		"a_b=1#&a_b=2":     {"1|1#|2", "1|1#|2", "1|1#|2"},
		"x=#&a_b=2":        {"|2", "|2", "|2"},
		"a_b=%23&x=#":      {"#", "#", "#"},

		canonical.Query(strings.Repeat("x&", 999) + "a_b=1"):  {"1", "1", "1"},
		canonical.Query(strings.Repeat("x&", 1000) + "a_b=1"): {"|1", "|1", "1"},
	} {
		for spelling := range want {
			found := query.AppendValues(nil, "a_b", canonical.Spelling(spelling))
			slices.Sort(found)
			if got := strings.Join(slices.Compact(found), "|"); got != want[spelling] {
				t.Errorf("%q with spelling %d has %q, want %q", query, spelling, got, want[spelling])
			}
		}
	}
}

func FuzzValues(f *testing.F) {
	f.Add("a=1;a=2&%61=%zz&a[]=3&A=4", "a")
	f.Fuzz(func(t *testing.T, query, name string) {
		found := canonical.Query(query).AppendValues(nil, name, canonical.Literal)
		whole, _ := url.ParseQuery(query)
		split, _ := url.ParseQuery(strings.ReplaceAll(query, ";", "&"))
		for _, want := range slices.Concat(whole[name], split[name], []string{whole.Get(name)}) {
			if !slices.Contains(found, want) {
				t.Fatalf("%q lacks %q, which a Go server finds", found, want)
			}
		}
	})
}
