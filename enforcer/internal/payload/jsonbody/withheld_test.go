package jsonbody

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// A server may act on a form that ends after any byte. So no beginning of a value may pass before it is checked.
func TestNoPartOfAValuePassesUnchecked(t *testing.T) {
	file := strings.Repeat("x", 200)
	for contentType, body := range map[string]string{
		formType:      "x=" + file + "&a=@@&y=" + file + "&a=@@&z=" + file + "&",
		multipartType: part("x", "", file) + part("a", "", "@@") + part("y", "", file) + part("a", "", "@@") + part("z", "", file) + lastBoundary,
	} {
		for _, freezes := range []bool{false, true} {
			r := New(enforced("a"), request.Values{"content-type": contentType})
			passed := ""
			for i := range len(body) - 1 {
				r.Write([]byte{body[i]})
				decided := freezes && r.HasAll()
				if decided {
					r.Freeze()
				}
				passed = body[:i+1-r.Withheld()]
				if n := strings.Count(passed, "@"); n%2 == 1 || n > 0 && !decided {
					t.Fatalf("%q has passed; frozen: %t", passed, freezes)
				}
			}
			if want := map[bool]int{false: 1, true: 3}[freezes]; strings.Count(passed, file) != want {
				t.Errorf("%q has passed, want %d files; frozen: %t", passed, want, freezes)
			}
		}
	}
}

func TestNothingIsWithheldForShadowLimits(t *testing.T) {
	for contentType, body := range map[string]string{formType: "a=1", multipartType: part("a", "", "1")} {
		r := New([]Field{{Name: "a"}}, request.Values{"content-type": contentType})
		for i := range len(body) {
			r.Write([]byte{body[i]})
			if r.Withheld() > 0 {
				t.Fatalf("%d bytes of %q are withheld", r.Withheld(), body[:i+1])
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

func TestQuery(t *testing.T) {
	for _, c := range []struct {
		query, contentType, body string
		want                     string // the value, or a part of the refusal
	}{
		{"x=1&x=2", formType, "a=1", "1"},
		{"a=1", formType, "a=1", "1"},
		{"a=", formType, "a=1", "1"},
		{"%41=x+y", formType, "", "x y"},
		{"a=2", formType, "a=1", "'a' has another value in the query"},
		{"a=2", formType, "x=1;A=1", "'a' has another value in the query"},
		{"a=2", formType, "x=1", "'a' has another value in the query"},
		{"a=2", jsonType, `{"a":1}`, "'a' has another value in the query"},
		{"a=2", jsonType, `{}`, "'a' has another value in the query"},
		{"a=2", multipartType, part("a", "", "1") + lastBoundary, "'a' has another value in the query"},
		{"a=1&A=2", "", "", "'a' occurs twice"},
	} {
		r := New(enforced("a"), request.Values{"content-type": c.contentType})
		r.ReadQuery(c.query)
		r.Write([]byte(c.body))
		r.End()
		if why := r.Refusal(); why == nil && r.Get("a") != c.want || why != nil && (c.want[0] != '\'' || !strings.Contains(why.Detail, c.want)) {
			t.Errorf("%q with the body %q: got %q and %v, want %q", c.query, c.body, r.Get("a"), why, c.want)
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
