package jsonscan

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// rebuild scans a text in chunks, enters it up to a depth, and writes its tokens as JSON. Whole is false if a key or
// value is longer than MaxText.
func rebuild(text []byte, size, depth int) (out []byte, whole bool) {
	var s Scanner
	whole = true
	comma := []byte(",")
	for p := range slices.Chunk(text, size) {
		for len(p) > 0 {
			token, n := s.Next(p)
			enter := token == ValueStart && s.Depth() < depth
			switch {
			case enter && p[0] == '{':
				s.Enter()
				out = append(out, '{')
				n = 1
			case enter && p[0] == '[':
				s.EnterArray()
				out = append(out, '[')
				n = 1
			case token == KeyEnd:
				out = append(append(out, s.Text()...), ':')
			case token == ValueEnd:
				out = append(append(out, s.Text()...), ',')
			case token == ObjectEnd:
				out = append(bytes.TrimSuffix(out, comma), "},"...)
			case token == ArrayEnd:
				out = append(bytes.TrimSuffix(out, comma), "],"...)
			case token == Invalid:
				return nil, true
			}
			whole = whole && s.Text() != nil
			p = p[n:]
		}
	}
	return bytes.TrimSuffix(out, comma), whole
}

func FuzzScanner(f *testing.F) {
	for _, text := range []string{`{"a": [1, {"b": null}, []], "c": {}}`, `{"\"": ["\\", "}\\\"]"]}`, `-1.5e3`, `{"a": ]`, strings.Repeat("1", MaxText)} {
		for depth := range uint8(4) {
			f.Add(text, uint8(0), depth)
			f.Add(text, uint8(255), depth)
		}
	}
	f.Fuzz(func(t *testing.T, text string, size, depth uint8) {
		out, whole := rebuild([]byte(text+" "), int(size)+1, min(int(depth), MaxDepth)) // the space ends a number
		var got, want bytes.Buffer
		if json.Compact(&want, []byte(text)) != nil || !whole && len(text) > MaxText {
			return // the scanner may accept invalid JSON, and drops long values
		}
		if err := json.Compact(&got, out); err != nil || got.String() != want.String() {
			t.Errorf("got %s, %v; want %s", out, err, &want)
		}
	})
}
