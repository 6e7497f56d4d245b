package jsonbody

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

// A server may act on a form that ends after any byte. So no beginning of a value may pass before it is checked.
func TestNoPartOfAValuePassesUnchecked(t *testing.T) {
	file := strings.Repeat("x", 200)
	for contentType, body := range map[string]string{
		formType:      "x=" + file + "&a=@@&y=" + file + "&a=@@&z=" + file + "&",
		multipartType: part("x", "", file) + part("a", "", "@@") + part("y", "", file) + part("a", "", "@@") + part("z", "", file) + lastBoundary,
	} {
		for _, releases := range []bool{false, true} {
			r := New(enforced("a"), request.Values{"content-type": contentType})
			passed := ""
			for i := range len(body) - 1 {
				r.Write([]byte{body[i]})
				decided := releases && r.HasAll()
				if decided {
					r.Release()
				}
				passed = body[:i+1-r.Withheld()]
				if n := strings.Count(passed, "@"); n%2 == 1 || n > 0 && !decided {
					t.Fatalf("%q has passed; released: %t", passed, releases)
				}
			}
			if want := map[bool]int{false: 1, true: 3}[releases]; strings.Count(passed, file) != want {
				t.Errorf("%q has passed, want %d files; released: %t", passed, want, releases)
			}
		}
	}
}

func TestWhatIsWithheldHasABound(t *testing.T) {
	endless := strings.Repeat("x", MaxWithheld+1)
	for _, c := range [][2]string{
		{formType, "a=" + endless[:maxEscaped+1]},
		{multipartType, part("a", "", endless[:2*MaxValue])},
		{formType, `{"x":"&a=1&` + endless},
	} {
		r := New(enforced("a"), request.Values{"content-type": c[0]})
		r.Write([]byte(c[1]))
		if status(r) != 400 {
			t.Errorf("%.60q: status %d, want 400", c[1], status(r))
		}
	}
}

func TestID(t *testing.T) {
	for value, want := range map[string]string{
		`7`: `7`, `-0`: `0`, `"7"`: `"7"`, `""`: `""`, `"a\"<"`: `"a\"\u003c"`, `9007199254740993`: `9007199254740993`,
		`null`: ``, `true`: ``, `[1]`: ``, `{}`: ``, `"}","id":1`: ``, `"` + strings.Repeat("x", MaxValue+1) + `"`: ``,
	} {
		if got := read([]Field{{Name: IDField}}, jsonType, `{"params":{"id":3},"id":`+value+`}`, 5).ID(); got != want {
			t.Errorf("the ID %.40s is returned as %q, want %q", value, got, want)
		}
	}
}
