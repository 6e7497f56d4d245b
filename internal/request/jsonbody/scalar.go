package jsonbody

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxText is the length of the longest string whose value can fit MaxValue: an escape has six bytes.
const maxText = 6*MaxValue + 2

// scalarText returns one text for all spellings of a scalar, and false if the scalar is invalid.
func scalarText(raw []byte) (string, bool) {
	switch {
	case len(raw) > maxText:
		return string(raw[:maxText]), true // too long, whatever it means
	case raw[0] == '"':
		text, ok := appendUnquoted(nil, raw)
		return string(text), ok
	case raw[0] == 'n':
		return "", true
	case raw[0] == 't', raw[0] == 'f':
		return string(raw), true
	}
	number, err := strconv.ParseFloat(string(raw), 64)
	switch {
	case number == 0: // also -0
		return "0", true
	case !bytes.ContainsAny(raw, ".eE"): // an ID can have more digits than a float
		return string(raw), true
	}
	return strconv.FormatFloat(number, 'f', -1, 64), err == nil
}

// appendUnquoted appends the value of a string as json.Unmarshal reads it, and reports whether the string is valid.
// With Unmarshal itself, a body of many escaped keys would take ten times as long as any other.
func appendUnquoted(to, raw []byte) (_ []byte, ok bool) {
	for p := raw[1 : len(raw)-1]; len(p) > 0; {
		r, n := utf8.DecodeRune(p)
		switch {
		case r < ' ':
			return to, false
		case r == '\\':
			r, n = unescape(p)
		}
		if n == 0 {
			return to, false
		}
		to = utf8.AppendRune(to, r) // half a surrogate pair becomes U+FFFD
		p = p[n:]
	}
	return to, true
}

// unescape returns the character of the escape at the start of p, and the escape's length. That is 0 if it is invalid.
func unescape(p []byte) (r rune, n int) {
	const letters, characters = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	if at := strings.IndexByte(letters, p[1]); at >= 0 {
		return rune(characters[at]), 2
	}
	r, n = codeUnit(p)
	if !utf16.IsSurrogate(r) {
		return r, n
	}
	low, more := codeUnit(p[n:])
	if pair := utf16.DecodeRune(r, low); pair != utf8.RuneError {
		return pair, n + more
	}
	return r, n
}

// codeUnit returns the value of a \uXXXX at the start of p, and its length. The length is 0 if p begins otherwise.
func codeUnit(p []byte) (r rune, n int) {
	const length = len(`\u0000`)
	if len(p) < length || p[0] != '\\' || p[1] != 'u' {
		return 0, 0
	}
	code, err := strconv.ParseUint(string(p[2:length]), 16, 16)
	if err != nil {
		return 0, 0
	}
	return rune(code), length
}
