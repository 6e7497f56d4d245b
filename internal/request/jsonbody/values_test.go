package jsonbody

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

func valuesOf(r *Reader, name string) []string {
	return slices.Sorted(slices.Values(r.AppendValues(nil, name, canonical.AnySpelling)))
}

func TestAFieldHasEveryValueThatAServerFinds(t *testing.T) {
	for _, c := range []struct{ query, contentType, body, want string }{
		{"x=1&x=2", formType, "a=1", "1"},
		{"a=1", formType, "a=1", "1"},
		{"a=", formType, "a=1", "1"},
		{"%41=x+y", formType, "", "x y"},
		{"a=2", formType, "a=1", "1|2"},
		{"a=2", formType, "x=1;A=1", "|1|2"},
		{"a=2", formType, "x=1", "|2"},
		{"a=2", jsonType, `{"a":1}`, "1|2"},
		{"a=2", jsonType, `{}`, "|2"},
		{"a=2", multipartType, part("a", "", "1") + part(" a\u00a0", "", "3") + lastBoundary, "1|2|3"},
		{"a=1&A=2", "", "", "1|2"},
		{"", formType, "a[]=1&a[]=2&b=3", "1|2"},
		{"", formType + "; charset=ISO-8859-1", "a=jos%E9", "josé|jos\xe9"},
		{"", formType + "; charset=ISO-8859-1", "a=%80", "a refusal"},
		{"", formType, "a=x#y", "x#y"},
		{"", formType, "[0].id=5&a=1", "1"},
		{"", formType, `[0,{"a":2}]&a=1`, "a refusal"},
		{"", multipartType, part(`x\y`, "", "5") + part(`\a`, "", "1") + lastBoundary, "1"},
		{"", "multipart/form-data; boundary=a/b", strings.ReplaceAll(part("x", "", "--b")+part("a", "", "1")+lastBoundary, "XyZ", "a/b"), "1"},
		{"", "multipart/form-data;charset=UTF-8;boundary=----=_Part_0_1.2", strings.ReplaceAll(part("a", "", "1")+lastBoundary, "XyZ", "----=_Part_0_1.2"), "1"},
		{"", "Multipart/Form-Data; Boundary=uuid:1+2; charset=utf-8", strings.ReplaceAll(part("a", "", "1")+lastBoundary, "XyZ", "uuid:1+2"), "1"},
		{"", "multipart/form-data; boundary====1===", strings.ReplaceAll(part("a", "", "1")+lastBoundary, "XyZ", "===1==="), "1"},
		{"", formType, "a=1%", "|1%"},
		{"", formType, "a=1;x=2", "|1|1;x=2"},
		{"", formType, "b=1;a=2", "|2"},
		{"", formType, "b=1;a=2;" + strings.Repeat("x", 2*maxEscaped), "a refusal"},
		{"", formType, "b=" + strings.Repeat("x", 2*maxEscaped) + ";a=2", "|2"},
		{"", formType, `{"a":1,"x":"&a=2&"}`, "1|2"},
		{"", formType, `{"x":"&a=2&"}`, "|2"},
	} {
		for _, size := range []int{1, 1 << 20} {
			r := New(append(enforced("a"), Field{Name: "b"}), request.Values{"content-type": c.contentType})
			r.ReadQuery(c.query)
			for chunk := range slices.Chunk([]byte(c.body), size) {
				r.Write(chunk)
			}
			r.End()
			got := strings.Join(valuesOf(r, "a"), "|")
			if r.Refusal() != nil {
				got = "a refusal"
			}
			if got != c.want {
				t.Errorf("%q with the body %.60q in chunks of %d: got %q, want %q", c.query, c.body, size, got, c.want)
			}
		}
	}
}

func TestAListHasABound(t *testing.T) {
	r := New(enforced("a"), request.Values{"content-type": formType})
	n := 0
	for ; r.Refusal() == nil && n < 10_000; n++ {
		r.Write(fmt.Appendf(nil, "a=%036d&", n))
	}
	if why := r.Refusal(); n < 1900 || why == nil || why.Reason != request.TooManyValues {
		t.Errorf("after %d values, the refusal is %v", n, why)
	}
}

func TestOnlyItsExactNameMakesAFieldSure(t *testing.T) {
	for _, c := range []struct {
		query, contentType, body string
		mayLack                  bool
	}{
		{"", jsonType, `{"my":{"dry_run":1,"DRY":2}}`, false},
		{"", jsonType, `{"my":{"\u0064ry_run":1}}`, false},
		{"", jsonType, `{"my":{"DRY_RUN":1}}`, true},
		{"", jsonType, `{"My":{"dry_run":1}}`, true},
		{"", jsonType, `{"my.dry_run":1}`, true},
		{"my.dry_run=1", jsonType, `{"my":{"Dry_run":1}}`, true},
		{"my[dry_run]=1", "", "", false},
		{"my[dry.run]=1", "", "", true},
		{"", formType, "my%5Bdry_run%5D=1", false},
		{"", formType, "my.dry_run=1", false},
		{"", formType, "my_dry_run=1", true},
		{"", formType, "my[dry_run=1", true},
		{"", formType, "my.dry_run[]=1", true},
		{"", formType, strings.Repeat("x&", 1000) + "my.dry_run=1", true},
		{"", multipartType, part("my[dry_run]", "", "1") + lastBoundary, false},
		{"", multipartType, part(`my[dry_run]"; filename="x`, "", "1") + lastBoundary, true},
	} {
		const name = "my.dry_run"
		r := New(enforced(name), request.Values{"content-type": c.contentType})
		r.ReadQuery(c.query)
		r.Write([]byte(c.body))
		r.End()
		if r.Get(name) != "1" || r.MayLack(name) != c.mayLack {
			t.Errorf("%q with the body %.60q has the value %q, and MayLack is %v", c.query, c.body, r.Get(name), r.MayLack(name))
		}
	}
}
