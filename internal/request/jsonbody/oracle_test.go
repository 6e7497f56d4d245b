package jsonbody

import (
	"bytes"
	"encoding/json"
	"io"
	"mime/multipart"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request"
)

// These tests compare the reader with the parsers of the standard library.

var names = []string{"a", "b", "a.b", "a.0", "a.1.b", "b.a.a"}

// find returns the text of a field of a decoded object, whose keys have no dots.
func find(v any, name string) string {
	for key := range strings.SplitSeq(name, ".") {
		list, _ := v.([]any)
		object, _ := v.(map[string]any)
		v = object[key]
		if i, err := strconv.Atoi(key); err == nil && i < len(list) {
			v = list[i]
		}
	}
	list, isList := v.([]any)
	if !isList {
		return textOf(v)
	}
	var texts []string
	for _, element := range list {
		texts = append(texts, strings.ReplaceAll(textOf(element), ",", "%2C"))
	}
	return strings.Join(texts, ",")
}

func textOf(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case bool:
		return strconv.FormatBool(v)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return ""
}

func objects(depth int) *rapid.Generator[map[string]any] {
	return rapid.MapOfN(rapid.SampledFrom([]string{"a", "b", "0", "ab", `"`, ""}), anyValue(depth), 0, 4)
}

func anyValue(depth int) *rapid.Generator[any] {
	kinds := []*rapid.Generator[any]{
		rapid.StringOfN(rapid.RuneFrom([]rune("a,\\\"{}[]:\n<é😀")), 0, 8, -1).AsAny(),
		rapid.Map(rapid.Int32(), func(n int32) any { return float64(n) / 8 }),
		rapid.SampledFrom([]any{true, false, nil}),
	}
	if depth > 0 {
		kinds = append(kinds, objects(depth-1).AsAny(), rapid.SliceOfN(anyValue(depth-1), 0, 3).AsAny())
	}
	return rapid.OneOf(kinds...)
}

// agree checks that a body in random chunks is accepted, and has the wanted fields.
func agree(t *rapid.T, contentType string, body []byte, want func(name string) string) {
	r := New(enforced(names...), request.Values{"content-type": contentType})
	for rest := body; len(rest) > 0; {
		n := rapid.IntRange(1, len(rest)).Draw(t, "chunk")
		r.Write(rest[:n])
		rest = rest[n:]
	}
	r.End()
	if r.Refusal() != nil {
		t.Fatalf("%q is refused: %v", body, r.Refusal())
	}
	for _, name := range names {
		if r.Get(name) != want(name) {
			t.Fatalf("%s of %q is %q, want %q", name, body, r.Get(name), want(name))
		}
	}
}

func TestAgreesWithEncodingJSON(t *testing.T) {
	documents := objects(3)
	rapid.Check(t, func(t *rapid.T) {
		document := documents.Draw(t, "document")
		body, _ := json.Marshal(document)
		if rapid.Bool().Draw(t, "indented") {
			body, _ = json.MarshalIndent(document, " ", "\t")
		}
		agree(t, rapid.SampledFrom([]string{jsonType, formType, ""}).Draw(t, "type"), body, func(name string) string { return find(document, name) })
	})
}

func TestAgreesWithTheWritersOfForms(t *testing.T) {
	contents := rapid.StringOfN(rapid.RuneFrom([]rune("a-X\r\n&=;%+ é")), 0, 30, -1)
	rapid.Check(t, func(t *rapid.T) {
		var upload bytes.Buffer
		w := multipart.NewWriter(&upload)
		form := url.Values{}
		w.SetBoundary("XyZ")
		for _, name := range rapid.SliceOfDistinct(rapid.SampledFrom([]string{"a", "b", "a.b", "x"}), rapid.ID).Draw(t, "names") {
			file, _ := w.CreateFormFile("file", `a "b".mp3`)
			io.WriteString(file, strings.Repeat(contents.Draw(t, "file"), rapid.IntRange(0, 1000).Draw(t, "times")))
			form.Set(name, contents.Draw(t, name))
			w.WriteField(name, form.Get(name))
		}
		w.Close()
		agree(t, multipartType, upload.Bytes(), form.Get)
		agree(t, formType, []byte(form.Encode()), form.Get)
	})
}

// fuzz checks that the chunks make no difference, and then calls check.
func fuzz(f *testing.F, contentType, valid string, check func(t *testing.T, body string, r *Reader)) {
	f.Add(valid, uint8(0))
	for _, c := range refused {
		f.Add(c.body[:min(len(c.body), 300)], uint8(2))
	}
	f.Fuzz(func(t *testing.T, body string, size uint8) {
		whole, split := read(enforced(names...), contentType, body, len(body)+1), read(enforced(names...), contentType, body, int(size)+1)
		if (status(whole) == 0) != (status(split) == 0) {
			t.Fatalf("the whole body gets %v, and its chunks get %v", whole.Refusal(), split.Refusal())
		}
		for _, name := range names {
			if status(whole) == 0 && !slices.Equal(valuesOf(whole, name), valuesOf(split, name)) {
				t.Fatalf("%s is %q in the whole body, and %q in its chunks", name, valuesOf(whole, name), valuesOf(split, name))
			}
		}
		check(t, body, whole)
	})
}

func FuzzJSON(f *testing.F) {
	quoted := regexp.MustCompile(`(?s)"([^"\\]|\\.)*"`)
	fuzz(f, jsonType, `{"a":[1.5,{"b":"\u00e9"}],"b":"x","x":null}`, func(t *testing.T, body string, r *Reader) {
		var document struct{ A, B any }
		err := json.Unmarshal([]byte(body), &document)
		if refusal := r.Refusal(); refusal != nil {
			// The reader also refuses numbers that are too long or too large.
			if refusal.Detail == invalidJSON && err == nil && r.object != nil && len(body) < 256 && json.Unmarshal([]byte(body), new(any)) == nil {
				t.Fatalf("valid JSON is refused: %v", refusal)
			}
			return
		}
		// It does not check within the strings that it skips.
		if r.object != nil && !json.Valid([]byte(quoted.ReplaceAllString(body[strings.Index(body, "{"):], `""`))) {
			t.Fatalf("invalid JSON is accepted: %v", err)
		}
		if want, isString := document.B.(string); isString && r.Get("b") != want {
			t.Fatalf("b is %q, and %q for a Go server", r.Get("b"), want)
		}
	})
}

func FuzzForm(f *testing.F) {
	fuzz(f, formType, "a=1+2&x&%62=%C3%A9", func(t *testing.T, body string, r *Reader) {
		form, _ := url.ParseQuery(body)
		for _, name := range names {
			for _, want := range form[name] {
				if r.Refusal() == nil && !slices.Contains(valuesOf(r, name), want) {
					t.Fatalf("%s is %q, and %q for a Go server", name, r.Get(name), want)
				}
			}
		}
	})
}

func FuzzMultipart(f *testing.F) {
	fuzz(f, multipartType, part("x", `; filename="x"`, "\r\n-")+part("a", "", "1")+lastBoundary, func(t *testing.T, body string, r *Reader) {
		parts := multipart.NewReader(strings.NewReader(body), "XyZ")
		for p, err := parts.NextPart(); err == nil && r.Refusal() == nil; p, err = parts.NextPart() {
			if want, err := io.ReadAll(p); err == nil && p.FormName() == "a" && !slices.Contains(valuesOf(r, "a"), string(want)) {
				t.Fatalf("a is %q, and %q for a Go server", r.Get("a"), want)
			}
		}
	})
}

func FuzzUnquote(f *testing.F) {
	for _, text := range []string{`a\"\\\/\b\f\n\r\t`, `\u00e9\ud83d\ude00`, `\ud83d\u0041\ude00`, `\u+123`, `\u12`, `\x`, "\xff\n"} {
		f.Add(text)
	}
	oneString := regexp.MustCompile(`(?s)^"([^"\\]|\\.)*"$`)
	f.Fuzz(func(t *testing.T, text string) {
		raw := []byte(`"` + text + `"`)
		if !oneString.Match(raw) { // the grammar returns nothing else
			return
		}
		var want string
		err := json.Unmarshal(raw, &want)
		if got, ok := appendUnquoted(nil, raw); ok != (err == nil) || ok && string(got) != want {
			t.Fatalf("%s is %q, valid: %t; for a Go server it is %q, %v", raw, got, ok, want, err)
		}
	})
}
