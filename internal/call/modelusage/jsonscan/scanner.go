// Package jsonscan reads JSON that arrives in chunks, with constant memory.
package jsonscan

import (
	"bytes"
	"encoding/json"
)

// Scanner splits JSON that arrives in chunks into the keys and values of objects. It keeps only the first bytes of each, so
// a text of megabytes needs no memory. It checks only the syntax that it needs to find them. The zero value expects a value.
type Scanner struct {
	state   state
	objects int // that the caller has entered
	entered int // objects and arrays
	isArray [MaxDepth]bool

	// These describe the key or value that is being read.
	depth             int // of its arrays and objects
	inString, escaped bool
	length            int // in bytes, up to one more than start has
	start             [MaxText]byte
}

// MaxDepth is the number of objects and arrays that a caller may enter.
const MaxDepth = 128

// MaxText is the length up to which the scanner keeps a key or value, in bytes. It is enough for each key of a
// model's API, even with all its letters escaped, and for the name of a model.
const MaxText = 256

type state uint8

const (
	beforeValue state = iota
	inValue
	beforeKey
	inKey
	broken
)

// Token is what some bytes of JSON are.
type Token uint8

// The tokens.
const (
	Separator  Token = iota // one byte: white space, a comma, a colon, or a part of a byte-order mark
	KeyPart                 // more of the key follows
	KeyEnd                  // Text returns the key
	ValueStart              // no bytes: a value begins with the next one. The caller may call Enter or EnterArray.
	ValuePart               // more of the value follows
	ValueEnd                // Text returns the value; it may have no bytes
	ObjectEnd               // the brace of an object that the caller has entered
	ArrayEnd                // the bracket of an array that the caller has entered
	Invalid                 // all bytes from the first error on
)

// Next returns the first token of a chunk that is not empty, and its length.
func (s *Scanner) Next(p []byte) (Token, int) {
	switch c := p[0]; {
	case s.state == inKey || s.state == inValue:
		return s.read(p)
	case s.state == broken:
	case IsSpace(c), c == ',' && s.state == beforeKey, c == ':' && s.state == beforeValue, c >= 0x80 && s.entered == 0:
		return Separator, 1
	case c == ',' && s.InArray():
		return Separator, 1
	case c == ']' && s.InArray():
		s.entered--
		s.afterValue()
		return ArrayEnd, 1
	case s.state == beforeValue && !endsScalar(c):
		s.state = inValue
		s.length = 0
		return ValueStart, 0
	case s.state == beforeKey && c == '"':
		s.state = inKey
		s.length = 0
		return s.read(p)
	case s.state == beforeKey && c == '}':
		s.objects--
		s.entered--
		s.afterValue()
		return ObjectEnd, 1
	}
	s.state = broken
	return Invalid, len(p)
}

// Enter makes the scanner return the keys and values of the object that begins. The caller skips its opening brace.
// Depth must be below MaxDepth.
func (s *Scanner) Enter() {
	s.isArray[s.entered] = false
	s.state = beforeKey
	s.objects++
	s.entered++
}

// EnterArray is Enter for an array. Its elements are values without a key.
func (s *Scanner) EnterArray() {
	s.isArray[s.entered] = true
	s.state = beforeValue
	s.entered++
}

// Objects returns the number of entered objects around the next token.
func (s *Scanner) Objects() int { return s.objects }

// Depth returns the number of entered objects and arrays around the next token.
func (s *Scanner) Depth() int { return s.entered }

// InArray reports whether the values are the elements of an entered array.
func (s *Scanner) InArray() bool { return s.entered > 0 && s.isArray[s.entered-1] }

// Reset makes the scanner expect a new document.
func (s *Scanner) Reset() {
	s.state = beforeValue
	s.objects = 0
	s.entered = 0
	s.depth = 0
	s.inString = false
	s.escaped = false
}

func (s *Scanner) afterValue() {
	s.state = beforeKey
	if s.entered == 0 || s.InArray() {
		s.state = beforeValue
	}
}

// read continues a key or a value.
func (s *Scanner) read(p []byte) (Token, int) {
	n, ended := s.skip(p)
	copy(s.start[min(s.length, MaxText):], p[:n])
	s.length = min(s.length+n, MaxText+1)
	switch {
	case s.state == inKey && ended:
		s.state = beforeValue
		return KeyEnd, n
	case s.state == inKey:
		return KeyPart, n
	case ended:
		s.afterValue()
		return ValueEnd, n
	}
	return ValuePart, n
}

// skip returns how many bytes belong to the current key or value, and whether it has ended.
func (s *Scanner) skip(p []byte) (n int, ended bool) {
	for n < len(p) {
		if s.inString {
			n += s.skipString(p[n:])
			if !s.inString && s.depth == 0 {
				return n, true
			}
			continue
		}
		c := p[n]
		if s.depth == 0 && endsScalar(c) {
			return n, true
		}
		n++
		switch c {
		case '"':
			s.inString = true
		case '{', '[':
			s.depth++
		case '}', ']':
			s.depth--
			if s.depth == 0 {
				return n, true
			}
		}
	}
	return n, false
}

// skipString returns the length up to and including the next quote, or of the whole chunk.
func (s *Scanner) skipString(p []byte) int {
	if s.escaped {
		s.escaped = false
		return 1
	}
	quote := bytes.IndexByte(p, '"')
	if quote < 0 {
		s.escaped = endsWithEscape(p)
		return len(p)
	}
	s.inString = endsWithEscape(p[:quote])
	return quote + 1
}

// endsWithEscape reports whether a part of a string ends with an odd number of backslashes.
func endsWithEscape(p []byte) bool {
	i := len(p)
	for i > 0 && p[i-1] == '\\' {
		i--
	}
	return (len(p)-i)%2 == 1
}

// Text returns the key or value that has ended, as it is written. It is nil if that is longer than MaxText.
func (s *Scanner) Text() []byte {
	if s.length > MaxText {
		return nil
	}
	return s.start[:s.length]
}

// Unquoted returns Text if it is a string, without quotes and escapes. Otherwise it returns nil.
func (s *Scanner) Unquoted() []byte {
	text := s.Text()
	if len(text) < 2 || text[0] != '"' {
		return nil
	}
	if bytes.IndexByte(text, '\\') < 0 {
		return text[1 : len(text)-1]
	}
	var plain string
	if json.Unmarshal(text, &plain) != nil {
		return nil
	}
	return []byte(plain)
}

// IsSpace reports whether a byte is white space in JSON.
func IsSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\r' || c == '\t' }

func endsScalar(c byte) bool { return c == ',' || c == '}' || c == ']' || IsSpace(c) }
