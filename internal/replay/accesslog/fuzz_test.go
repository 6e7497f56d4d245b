package accesslog

import (
	"encoding/csv"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

// compareJSON checks that a scanner and encoding/json accept the same objects, and find the same values.
func compareJSON(t interface{ Fatalf(string, ...any) }, text string) {
	got := map[string]string{}
	s := scanner{text: text, scratch: new([]byte)}
	for key, ok := s.first(); ok; key, ok = s.next() {
		got[key] = s.scalar()
	}
	valid := json.Valid([]byte(text)) && strings.HasPrefix(strings.TrimSpace(text), "{")
	if s.complete() != valid && strings.Count(text, "[")+strings.Count(text, "{") <= maxDepth {
		t.Fatalf("%q: the scanner says valid is %v", text, s.complete())
	}
	if !s.complete() || !utf8.ValidString(text) {
		return
	}
	var members map[string]any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err := d.Decode(&members)
	want := map[string]string{}
	for key, value := range members {
		want[key], _ = value.(string)
		if want[key] == "" {
			n, _ := value.(json.Number)
			want[key] = string(n)
		}
	}
	if err != nil || !maps.Equal(got, want) {
		t.Fatalf("%q: got %q, want %q, %v", text, got, want, err)
	}
}

func TestScannerAgreesWithEncodingJSON(t *testing.T) {
	pieces := rapid.SliceOfN(rapid.SampledFrom([]string{
		`"`, `\"`, `\\`, `\`, `\/`, `\n`, `\x`, `\u0026`, `\ud83d`, `\udc4b`, `\u12`, "é", "abcdefg", "\x1f", "\x00", " ", "\t",
		"0", "12", "-", ".", "e", "+", "null", "true", "false", "[", "]", "{", "}", ",", ":", `"k":`,
	}), 0, 5)
	rapid.Check(t, func(t *rapid.T) {
		for range 30 {
			text := strings.Join(pieces.Draw(t, "pieces"), "")
			for _, form := range []string{`{"a":_}`, `{"a":"_"}`, `{"_":1,"b":[_]}`, `{"a":1_}`, `{_}`, `{}_`} {
				compareJSON(t, strings.ReplaceAll(form, "_", text))
			}
		}
	})
}

func FuzzReader(f *testing.F) {
	for _, name := range realLogs(f) {
		for line := range strings.Lines(read(f, name)) {
			f.Add(line)
		}
	}
	for _, c := range lines {
		f.Add(c.line[:min(len(c.line), 500)])
	}
	for _, change := range variants {
		text := change(strings.Repeat(common+"\n", 2))
		f.Add(text[max(len(text)-1000, 0):])
	}
	for _, wrap := range exporters {
		f.Add(wrap(common))
	}
	f.Fuzz(func(t *testing.T, text string) {
		compareJSON(t, text)
		checkReader(t, text, Options{TrustedHops: len(text) % 3})
	})
}

func FuzzFields(f *testing.F) {
	for _, c := range exports {
		f.Add(c.text, c.fields)
	}
	f.Fuzz(func(t *testing.T, text, fields string) {
		compareCSV(t, text)
		o := Options{Fields: strings.Fields(fields), TrustedHops: len(text) % 3}
		if _, err := parseFieldMap(o.Fields, ""); err == nil {
			checkReader(t, text, o)
		}
	})
}

// checkReader checks what must hold for any input.
func checkReader(t *testing.T, text string, o Options) {
	r := open(t, text, o)
	if r.Load() != nil {
		return
	}
	times := collect(t, r, timeOf)
	s := r.Summary()
	if !slices.IsSorted(times) || int64(len(times)) != s.Requests || len(times) > 0 && times[0] <= 0 {
		t.Errorf("got the times %d for %+v", times, s)
	}
	shown := s.Warnings
	for _, sample := range s.Samples {
		shown = append(shown, sample.Text)
	}
	for _, text := range shown {
		if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' }) || !utf8.ValidString(text) {
			t.Errorf("%q is not printable", text)
		}
	}
}

// compareCSV checks that a table finds the same cells as encoding/csv, in a row that the latter accepts.
func compareCSV(t *testing.T, text string) {
	line, _, _ := strings.Cut(text, "\n")
	want, err := csv.NewReader(strings.NewReader(line)).Read()
	got := table{separator: ','}
	if err == nil && (!got.split(line) || !slices.EqualFunc(got.cells, want, func(a, b string) bool { return a == strings.TrimSpace(b) })) {
		t.Errorf("%q: got %q, want %q", line, got.cells, want)
	}
}
