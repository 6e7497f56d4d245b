package jsonbody

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	jsonType      = "application/json"
	formType      = "application/x-www-form-urlencoded"
	multipartType = "multipart/form-data; boundary=XyZ"
	lastBoundary  = "--XyZ--\r\n"
)

func enforced(names ...string) (fields []Field) {
	for _, name := range names {
		fields = append(fields, Field{Name: name, Enforced: true})
	}
	return fields
}

// read passes a whole body to a reader, in chunks of one size.
func read(fields []Field, contentType, body string, size int) *Reader {
	r := New(fields, request.Values{"content-type": contentType})
	for chunk := range slices.Chunk([]byte(body), size) {
		r.Write(chunk)
	}
	r.End()
	return r
}

func status(r *Reader) int {
	if r.Refusal() == nil {
		return 0
	}
	return r.Refusal().Status
}

// part returns a part of a form, with more after the name in its headers.
func part(name, more, content string) string {
	return "--XyZ\r\nContent-Disposition: form-data; name=\"" + name + `"` + more + "\r\n\r\n" + content + "\r\n"
}

func TestValues(t *testing.T) {
	type fields = map[string]string
	long := strings.Repeat("k", 100)
	for _, c := range []struct {
		name, contentType, body string
		want                    fields
	}{
		{"no body", jsonType, "", fields{"a": ""}},
		{"only white space", "text/plain", " \r\n", fields{"a": ""}},
		{"scalars", jsonType, `{"a":"x\n\u00e9", "b":true, "c":false, "d":null, "e":{"a":1}}`, fields{"a": "x\né", "b": "true", "c": "false", "d": "", "e": "", "f": ""}},
		{"numbers", jsonType, `{"a":1.0,"b":1e0,"c":-0,"d":25E-1,"e":9007199254740993}`, fields{"a": "1", "b": "1", "c": "0", "d": "2.5", "e": "9007199254740993"}},
		{"nesting", jsonType, `{"x":{"a":{"b":1}},"a":{"x":{"b":2},"b":3},"b":4}`, fields{"a.b": "3", "b": "4", "a.b.c": ""}},
		{"positions", jsonType, `{"m":[{"r":"x"},[5,6],{"r":"y"}]}`, fields{"m.0.r": "x", "m.1.1": "6", "m.2.r": "y", "m.3.r": "", "m.r": ""}},
		{"lists", jsonType, `{"a":["x,y",1.0,{"b":2},[3],true],"b":[]}`, fields{"a": "x%2Cy,1,,,true", "a.0": "x,y", "a.2.b": "2", "a.3": "3", "b": ""}},
		{"keys with dots", jsonType, `{"a.b":{"c":1},"a":{"b.d":2},"":{"a":3}}`, fields{"a.b.c": "1", "a.b.d": "2", "a": ""}},
		{"case and escapes in keys", jsonType, `{"MOD\u0045L":"x","to\u212aen\u017f":1}`, fields{"model": "x", "Tokens": "1"}},
		{"a long escaped key", jsonType, `{"` + strings.Repeat(`\u006b`, len(long)) + `":1}`, fields{long: "1"}},
		{"a huge key", jsonType, `{"` + strings.Repeat("a", 9000) + `":1,"a":2}`, fields{"a": "2"}},
		{"the longest value", jsonType, `{"a":"` + strings.Repeat(`\u0078`, MaxValue) + `"}`, fields{"a": strings.Repeat("x", MaxValue)}},
		{"harmless repetitions", jsonType, `{"a":1,"a":1.0,"x":1,"x":2}`, fields{"a": "1"}},
		{"the greatest depth", jsonType, `{"x":` + strings.Repeat("[", 127) + strings.Repeat("]", 127) + `,"a":1}`, fields{"a": "1"}},
		{"a byte-order mark", "application/json; charset=UTF-8", "\xef\xbb\xbf {\"a\":1}\n", fields{"a": "1"}},
		{"JSON as text", "text/plain", `{"a":1}`, fields{"a": "1"}},
		{"JSON without a type", "", `{"a":1}`, fields{"a": "1"}},
		{"JSON from curl -d", formType, `{"a":1,"x":"100% & b; c=d"}`, fields{"a": "1"}},
		{"JSON and a form that agree", formType, `{"a":1,"x":"&a=1&"}`, fields{"a": "1"}},
		{"a form", formType, "x=%zz&%55ser=a+b%40c&b&c=1=2&d.e=3", fields{"user": "a b@c", "b": "", "c": "1=2", "d.e": "3"}},
		{"names as Express reads them", formType, "\xef\xbb\xbfa=1&%5Bb%5D=2&c[]=3&d[7]=4&e[f]=5", fields{"a": "1", "b": "2", "c": "3", "d": "4", "e.f": "5", "e[f]": "5", "e": ""}},
		{"names as PHP reads them", formType, "a.b=1&c+d=2&e%00x=3", fields{"a_b": "1", "c_d": "2", "e": "3"}},
		{"names that only look alike", formType, "_token=1&token=2&a_2=3&b[0]=4&b[1]=5", fields{"token": "2", "a": "", "b[0]": "4"}},
		{"a preamble", multipartType, "This is a multi-part message.\r\n" + part("a", "", "1") + lastBoundary, fields{"a": "1"}},
		{"an upload", multipartType, part("file", `; filename="ä.mp3"; filename*=utf-8''a`, "\r\n--Xy\x00") + part("Model", "", "x\r\ny") + part("b", "", "") + lastBoundary, fields{"model": "x\r\ny", "b": ""}},
		{"an upload from Java", multipartType, part("a", "\r\nContent-Type: text/plain; charset=UTF-8\r\nContent-Transfer-Encoding: 8bit", "x") + lastBoundary, fields{"a": "x"}},
		{"ASCII in a form of Latin-1", formType + "; charset=ISO-8859-1", "a=x&password=%E4", fields{"a": "x"}},
		{"ASCII in JSON of Latin-1", "text/plain; charset=windows-1252", `{"a":"x"}`, fields{"a": "x"}},
		{"ASCII in an upload of Latin-1", multipartType + "; charset=ISO-8859-1", part("file", "", "\xff") + part("a", "\r\nContent-Type: text/plain; charset=ISO-8859-1", "x") + lastBoundary, fields{"a": "x"}},
		{"an encoded part that is not read", multipartType, part("x", "\r\nContent-Transfer-Encoding: base64", "eA==") + part("a", "", "1") + lastBoundary, fields{"a": "1"}},
	} {
		for _, size := range []int{1, 3, 1 << 20} {
			r := read(enforced(slices.Collect(maps.Keys(c.want))...), c.contentType, c.body, size)
			if r.Refusal() != nil {
				t.Errorf("%s, in chunks of %d: refused: %v", c.name, size, r.Refusal())
			}
			for name, want := range c.want {
				if got := r.Get(name); got != want {
					t.Errorf("%s, in chunks of %d: %s is %q, want %q", c.name, size, name, got, want)
				}
			}
		}
	}
}

// refused are bodies that are refused if a limit reads a and p.q. The word "secret" stands for a client's value.
var refused = []struct {
	contentType, body string
	status            int
	detail            string
}{
	{"", `{"a":"secret","A":"y"}`, 400, "'a' occurs twice"},
	{"", `{"a":"secret","a":null}`, 400, "'a' occurs twice"},
	{"", `{"a":[1],"a":[2]}`, 400, "'a' occurs twice"},
	{"", `{"p":{"q":1},"p.q":2}`, 400, "'p.q' occurs twice"},
	{"", `{"p":{"q":1},"P":{}}`, 400, "'p.q' is within a field that occurs twice"},
	{"", `{"p":null,"p":{"q":1}}`, 400, "'p.q' is within a field that occurs twice"},
	{"", `{"a":"` + strings.Repeat("x", MaxValue+1) + `"}`, 400, "1 KiB"},
	{"", `{"a":"` + strings.Repeat("secret", 2000) + `"}`, 400, "1 KiB"},
	{"", `{"a":[` + strings.Repeat("1,", 600) + `1]}`, 400, "1 KiB"},
	{"", `{"x":` + strings.Repeat("[", 128), 400, "128 levels"},
	{"", `{"x":1/*,"a":2*/}`, 400, "valid JSON"},
	{"", `{'a':1}`, 400, "valid JSON"},
	{"", `{a:1}`, 400, "valid JSON"},
	{"", `{"x":NaN}`, 400, "valid JSON"},
	{"", `{"x":[01]}`, 400, "valid JSON"},
	{"", `{"a":1e999}`, 400, "valid JSON"},
	{"", `{"a":"\x"}`, 400, "valid JSON"},
	{"", `{"\a":1}`, 400, "valid JSON"},
	{"", `{"x":1,}`, 400, "valid JSON"},
	{"", `{"x":[1,]}`, 400, "valid JSON"},
	{"", `{"x" 1}`, 400, "valid JSON"},
	{"", `{"x":1 "a":2}`, 400, "valid JSON"},
	{"", `{"x":[}}`, 400, "valid JSON"},
	{"", `{"a":1`, 400, "incomplete"},
	{"", `{"a":1}{"a":2}`, 400, "data after"},
	{"", `[{"a":1}]`, 400, "array"},
	{formType, `[{"a":1}]`, 400, "array"},
	{jsonType, `"secret"`, 400, "valid JSON"},
	{formType, `/**/{"a":1}`, 400, "valid JSON"},
	{"text/plain", "a=secret", 415, "neither"},
	{"application/json; charset=utf-7", `{}`, 415, "UTF-8"},
	{"application/json; charset=utf-8; charset=utf-7", `{}`, 415, "malformed"},
	{formType + "; charset=iso-2022-jp", "a=1", 415, "UTF-8"},
	{formType + "; charset=latin1", "a=secret%E4", 400, "plain UTF-8"},
	{jsonType + "; charset=gbk", "{\"x\":\"\x81\\\",\"a\":1}", 415, "UTF-8"},
	{multipartType, part("a", "\r\nContent-Type: text/plain; charset=latin1", "\xe4") + lastBoundary, 400, "plain UTF-8"},
	{jsonType, "{\x00}\x00", 415, "UTF-8"},
	{formType, "\x00{\x00}", 415, "UTF-8"},
	{formType, "\xff\xfe{\x00}\x00", 415, "UTF-8"},
	{formType, "a=" + strings.Repeat("%41", MaxValue+1), 400, "1 KiB"},
	{multipartType, "{\"x\":\"\r\n--XyZ\r\nContent-Disposition: form-data; name=a\r\n\r\n1\r\n--XyZ--\"}", 400, "before its first boundary"},
	{multipartType, part("a", "", strings.Repeat("x", MaxValue+1)) + lastBoundary, 400, "1 KiB"},
	{multipartType, "Content-Disposition: form-data; name=a\r\n\r\nsecret\r\n" + lastBoundary, 400, "before its first boundary"},
	{multipartType, part("a", "", "1"), 400, "last boundary"},
	{multipartType, lastBoundary + part("a", "", "1"), 400, "data after"},
	{multipartType, part("x", "", "1\n"+part("a", "", "1")) + lastBoundary, 400, "boundary within"},
	{multipartType, "--XyZ\nContent-Disposition: form-data; name=a\n\n1\n--XyZ--", 400, "boundary within"},
	{multipartType, part("x", "; name*=utf-8''a", "1") + lastBoundary, 400, "unclear"},
	{multipartType, part("x", "; name=a", "1") + lastBoundary, 400, "unclear"},
	{multipartType, part(`x\"; name=\"a`, "", "1") + lastBoundary, 400, "unclear"},
	{multipartType, part("x", "\r\n ; name=a", "1") + lastBoundary, 400, "unclear"},
	{multipartType, part("x", "\r\nContent-Disposition: form-data; name=a", "1") + lastBoundary, 400, "unclear"},
	{multipartType, part("x", "\r\nX: "+strings.Repeat("x", maxHeaders), "1") + lastBoundary, 400, "8 KiB"},
	{multipartType, part("a", "\r\nContent-Transfer-Encoding: quoted-printable", "=31") + lastBoundary, 400, "plain UTF-8"},
	{multipartType, part("a", "\r\nContent-Type: text/plain; charset=utf-16", "1\x00") + lastBoundary, 400, "plain UTF-8"},
	{multipartType, "--XyZ\r\nContent-Disposition: form-data; name='a'\r\n\r\n1\r\n" + lastBoundary, 400, "unclear"},
	{multipartType, part("x", `; b='; c="'; name=a; d="`, "1") + lastBoundary, 400, "unclear"},
	{`multipart/form-data; boundary="B%22"`, lastBoundary, 400, "no clear boundary"},
	{`multipart/form-data; boundary="B\\C"`, lastBoundary, 400, "no clear boundary"},
	{multipartType + "/b", strings.Replace(part("x", "", "\r\n"+part("a", "", "secret")+lastBoundary), "XyZ", "XyZ/b", 1) + "--XyZ/b--", 400, "boundary within"},
	{multipartType + ",b", "--XyZ,b--", 415, "malformed"},
	{"multipart/form-data", lastBoundary, 400, "no clear boundary"},
	{`multipart/form-data; x="boundary=secret"; boundary=XyZ`, lastBoundary, 400, "no clear boundary"},
	{"multipart/form-data; boundary=secret; boundary*=utf-8''XyZ", lastBoundary, 415, "malformed"},
}

func TestRefusals(t *testing.T) {
	for _, c := range refused {
		for _, size := range []int{1, 3, 1 << 20} {
			got := cmp.Or(read(enforced("a", "p.q"), c.contentType, c.body, size).Refusal(), &request.Refusal{})
			if got.Status != c.status || !strings.Contains(got.Detail, c.detail) || strings.Contains(got.Detail, "secret") {
				t.Errorf("%.80q in chunks of %d: got %v, want %d with %q", c.body, size, got, c.status, c.detail)
			}
		}
	}
}

func TestShadowLimitsRefuseNothing(t *testing.T) {
	for _, c := range refused {
		want := read(enforced("a", "p.q"), c.contentType, c.body, 3).Refusal()
		if got := read([]Field{{Name: "a"}, {Name: "p.q"}}, c.contentType, c.body, 3).RefusalOf([]string{"a", "p.q"}); got == nil || *got != *want {
			t.Errorf("%.80q would get %v, want %v", c.body, got, want)
		}
		if r := read([]Field{{Name: "a"}, {Name: "p.q"}}, c.contentType, c.body, 3); r.Refusal() != nil || !r.Complete() {
			t.Errorf("%.80q: refusal %v, complete %t", c.body, r.Refusal(), r.Complete())
		}
	}
	r := read(append(enforced("b"), Field{Name: "a"}, Field{Name: "p.q"}), jsonType, `{"a":1,"a":2,"p":{},"p":{"q":1},"b":3}`, 3)
	if r.Refusal() != nil || r.Get("b") != "3" {
		t.Errorf("after problems with shadow fields: refusal %v, b is %q", r.Refusal(), r.Get("b"))
	}
}

func TestHeadersAloneRefuse(t *testing.T) {
	for _, c := range []struct {
		headers request.Values
		status  int
	}{
		{request.Values{"content-encoding": "gzip"}, 415},
		{request.Values{"content-encoding": "identity, br"}, 415},
		{request.Values{"content-encoding": "Identity"}, 0},
		{request.Values{"content-encoding": "gzip", "content-length": "0"}, 0},
		{request.Values{"content-length": strconv.Itoa(MaxBody)}, 0},
		{request.Values{"content-length": strconv.Itoa(MaxBody + 1)}, 413},
	} {
		if got := status(New(enforced("a"), c.headers)); got != c.status {
			t.Errorf("%v: status %d, want %d", c.headers, got, c.status)
		}
	}
}

func TestLargestBody(t *testing.T) {
	r := New(enforced("a"), nil)
	chunk := []byte(strings.Repeat("x", 1<<16))
	r.Write(slices.Concat([]byte(`{"x":"`), chunk[6:]))
	for range MaxBody/len(chunk) - 1 {
		r.Write(chunk)
	}
	before := status(r)
	r.Write(chunk[:1])
	if before != 0 || status(r) != 413 {
		t.Errorf("status %d at the largest size and %d above it, want none and 413", before, status(r))
	}
}

func TestCompleteWithTheLastByteThatMatters(t *testing.T) {
	for _, c := range []struct{ contentType, length, body string }{
		{jsonType, "", `{"x":{"y":"}"},"a":1}`},
		{multipartType, "", part("a", "", "1") + "--XyZ--"},
		{formType, "7", "x=2&a=1"},
	} {
		r := New(enforced("a"), request.Values{"content-type": c.contentType, "content-length": c.length})
		for i := range len(c.body) {
			if r.Complete() {
				t.Fatalf("%q is complete after %d bytes", c.body, i)
			}
			r.Write([]byte{c.body[i]})
		}
		if !r.Complete() || r.Get("a") != "1" || r.Refusal() != nil {
			t.Errorf("%q: complete %t, a is %q, refusal %v", c.body, r.Complete(), r.Get("a"), r.Refusal())
		}
	}
}

func TestOnlyNewValuesAndProblemsAreChanges(t *testing.T) {
	for _, c := range []struct {
		contentType, before, after string
		changes                    bool
	}{
		{jsonType, `{"a":1}`, "\n", false},
		{jsonType, `{"a":1}`, `{"a":2}`, true},
		{jsonType, `{"a":1,`, `"a":1}`, false},
		{jsonType, `{"x":1,`, `"a":1}`, true},
		{formType, `{"x":"&a=1"}`, "", true},
		{formType, "a=1&a=2&", "a=2&a=1&x=3", false},
		{formType, "a=1&a=2&", "a=3", true},
	} {
		r := New(enforced("a"), request.Values{"content-type": c.contentType})
		r.Write([]byte(c.before))
		decided := r.Changes()
		r.Release()
		r.Write([]byte(c.after))
		r.End()
		if got := r.Changes() != decided; got != c.changes {
			t.Errorf("%q, then %q: changed is %t", c.before, c.after, got)
		}
	}
}
