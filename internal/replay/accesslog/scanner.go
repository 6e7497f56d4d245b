package accesslog

import (
	"math/bits"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxDepth is the deepest nesting of JSON that a scanner skips. Logs have three levels.
const maxDepth = 32

// scanner reads one line of JSON without allocating. It accepts what encoding/json accepts, but keeps invalid UTF-8
// as it is. After an error, all methods return zero values.
type scanner struct {
	text    string
	at      int
	bad     bool
	depth   int
	scratch *[]byte // for strings with escapes

	// hexEscapes also accepts \x22, which nginx writes unless its log_format has escape=json.
	hexEscapes bool
}

func (s *scanner) fail() {
	s.bad = true
	s.at = len(s.text)
}

// complete reports whether the whole text was valid.
func (s *scanner) complete() bool { return s.peek() == 0 && s.at == len(s.text) && !s.bad }

// peek skips white space, and returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	for ; s.at < len(s.text); s.at++ {
		if c := s.text[s.at]; c > ' ' || c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			return c
		}
	}
	return 0
}

// take skips the byte c, and reports whether it was there.
func (s *scanner) take(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.at++
	return true
}

// first enters the object at the position, and returns its first key. The caller reads the value of each key.
func (s *scanner) first() (key string, ok bool) {
	if !s.take('{') {
		s.fail()
	}
	if s.take('}') {
		return "", false
	}
	return s.key()
}

// next returns the next key, or leaves the object.
func (s *scanner) next() (key string, ok bool) {
	if s.take(',') {
		return s.key()
	}
	if !s.take('}') {
		s.fail()
	}
	return "", false
}

func (s *scanner) key() (key string, ok bool) {
	if s.peek() == '"' {
		key = s.quoted()
		if s.take(':') {
			return key, true
		}
	}
	s.fail()
	return "", false
}

// firstItem enters the array at the position, and reports whether it has an item.
func (s *scanner) firstItem() bool { return s.take('[') && !s.take(']') }

// nextItem reports whether another item follows, or leaves the array.
func (s *scanner) nextItem() bool {
	if s.take(',') {
		return true
	}
	if !s.take(']') {
		s.fail()
	}
	return false
}

// scalar reads any value. It returns a string decoded, a number as it is written, and "" for the others.
func (s *scanner) scalar() string {
	c := s.peek()
	switch {
	case c == '"':
		return s.quoted()
	case isDigit(c) || c == '-':
		return s.number()
	case c == '{' || c == '[':
		s.skipNested(c)
	case strings.HasPrefix(s.text[s.at:], "null"), strings.HasPrefix(s.text[s.at:], "true"):
		s.at += len("null")
	case strings.HasPrefix(s.text[s.at:], "false"):
		s.at += len("false")
	default:
		s.fail()
	}
	return ""
}

// walk reads the object at the position, and calls f for each value in it. The name of a value is prefix, followed by its keys
// with dots between them. It is valid only during the call. Of a list, f gets the first item.
func (s *scanner) walk(prefix *[]byte, f func(name, value string)) {
	s.depth++
	if s.depth > maxDepth {
		s.fail()
	}
	outer := len(*prefix)
	for key, ok := s.first(); ok; key, ok = s.next() {
		*prefix = append((*prefix)[:outer], key...)
		switch {
		case s.peek() == '{':
			*prefix = append(*prefix, '.')
			s.walk(prefix, f)
		case s.peek() != '[':
			f(view(*prefix), s.scalar())
		case s.firstItem():
			f(view(*prefix), s.scalar())
			for s.nextItem() {
				s.scalar()
			}
		}
	}
	s.depth--
}

func (s *scanner) skipNested(open byte) {
	s.depth++
	switch {
	case s.depth > maxDepth:
		s.fail()
	case open == '{':
		for _, ok := s.first(); ok; _, ok = s.next() {
			s.scalar()
		}
	default:
		for ok := s.firstItem(); ok; ok = s.nextItem() {
			s.scalar()
		}
	}
	s.depth--
}

func (s *scanner) number() string {
	start := s.at
	s.either('-', '-')
	if !s.either('0', '0') {
		s.digits()
	}
	if s.either('.', '.') {
		s.digits()
	}
	if s.either('e', 'E') {
		s.either('+', '-')
		s.digits()
	}
	if s.bad {
		return ""
	}
	return s.text[start:s.at]
}

// either skips one of two bytes, and reports whether it was there.
func (s *scanner) either(a, b byte) bool {
	if s.at == len(s.text) || s.text[s.at] != a && s.text[s.at] != b {
		return false
	}
	s.at++
	return true
}

func (s *scanner) digits() {
	i := s.at
	for i < len(s.text) && isDigit(s.text[i]) {
		i++
	}
	if i == s.at {
		s.fail()
		return
	}
	s.at = i
}

// quoted reads the string at the position.
func (s *scanner) quoted() string {
	start := s.at + 1
	end := plainEnd(s.text, start)
	if end < len(s.text) && s.text[end] == '"' {
		s.at = end + 1
		return s.text[start:end]
	}
	return s.escaped(start, end)
}

// escaped reads a string whose first part, from start to end, needs no decoding.
func (s *scanner) escaped(start, end int) string {
	out := *s.scratch
	for end < len(s.text) && s.text[end] >= ' ' {
		out = append(out, s.text[start:end]...)
		if s.text[end] == '"' {
			value := view(out[len(*s.scratch):])
			s.at = end + 1
			*s.scratch = out
			return value
		}
		if r, size := escape(s.text[end:]); size > 0 {
			out = utf8.AppendRune(out, r)
			start = end + size
		} else if c, ok := hexByte(s.text[min(end+len(`\x`), len(s.text)):]); ok && s.hexEscapes && s.text[end+1] == 'x' {
			out = append(out, c)
			start = end + len(`\x22`)
		} else {
			break
		}
		end = plainEnd(s.text, start)
	}
	s.fail()
	return ""
}

// escape decodes the escape that begins text. Its size is 0 if it is invalid.
func escape(text string) (r rune, size int) {
	const short, long = len(`\n`), len(`\u0026`)
	if len(text) < short {
		return 0, 0
	}
	if i := strings.IndexByte(`"\/bfnrt`, text[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), short
	}
	r, ok := codeUnit(text)
	if !ok {
		return 0, 0
	}
	if low, ok := codeUnit(text[long:]); ok && utf16.DecodeRune(r, low) != utf8.RuneError {
		return utf16.DecodeRune(r, low), 2 * long
	}
	return r, long // half of a pair is encoded as utf8.RuneError
}

// codeUnit decodes a \uXXXX at the beginning of text.
func codeUnit(text string) (rune, bool) {
	if len(text) < 6 || text[:2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(text[2:6], 16, 16)
	return rune(n), err == nil
}

// plainEnd returns the position of the first quote, backslash or control character from i on, or the length of text.
// It tests eight bytes at once: subtracting n from each sets the high bit of the first one that is below n.
func plainEnd(text string, i int) int {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(text); i += 8 {
		b := text[i : i+8]
		w := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		if found := (((w ^ ones*'"') - ones) | ((w ^ ones*'\\') - ones) | (w - ones*' ')) &^ w & highs; found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for i < len(text) && text[i] != '"' && text[i] != '\\' && text[i] >= ' ' {
		i++
	}
	return i
}
