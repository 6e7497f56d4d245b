package headers

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Servers that name headers like CGI read X_Api_Key as X-Api-Key. PHP does that with dots too, and some do with all punctuation.
// So another spelling counts like a second value. Limits never read it as the real header, because a proxy that verifies or
// removes the real header would miss it.

// Spellings finds other spellings of the names that limits spell out. The zero value has no names.
type Spellings struct {
	lengths uint64 // has the lengthBit of each name
	names   []spelled
}

type spelled struct {
	name     string
	enforced bool
}

// Getter returns the first value of a header by its lower-case name, or "".
type Getter interface{ Get(name string) string }

// Speller has the headers of a request. Unlike an iterator, it searches them without allocating.
type Speller interface {
	// Respelled calls Spellings.Append for each header, and returns the result.
	Respelled(s *Spellings) []string
}

// NewSpellings takes the lower-case names that limits read, and those among them that enforced limits read.
func NewSpellings(read, enforced []string) Spellings {
	var s Spellings
	for _, name := range read {
		if slices.ContainsFunc([]byte(name), isSeparator) {
			s.lengths |= lengthBit(name)
			s.names = append(s.names, spelled{name, slices.Contains(enforced, name)})
		}
	}
	return s
}

// IsEmpty reports whether no name has another spelling.
func (s *Spellings) IsEmpty() bool { return s.lengths == 0 }

// MayHave rules out most headers by their length. It is inlined, so a loop over a request makes few calls.
func (s *Spellings) MayHave(sent string) bool { return s.lengths&lengthBit(sent) != 0 }

// Has reports whether a header is one of the names in any spelling.
func (s *Spellings) Has(sent string) bool {
	return s.MayHave(sent) && slices.ContainsFunc(s.names, func(read spelled) bool { return resembles(sent, read.name) })
}

// Append adds each name that a header spells differently, unless the request has the same value under that name.
// The header's name may have any case. With a nil request, no value is the same.
func (s *Spellings) Append(found []string, sent, value string, request Getter) []string {
	for _, read := range s.names {
		if sent == read.name || !resembles(sent, read.name) || s.excuses(sent, read) || slices.Contains(found, read.name) {
			continue
		}
		if request == nil || request.Get(read.name) != value {
			found = append(found, read.name)
		}
	}
	return found
}

// AppendConflicts is Append for headers that have several different values, which cannot all equal the real one.
func (s *Spellings) AppendConflicts(found, conflicts []string) []string {
	for _, sent := range conflicts {
		found = s.Append(found, sent, "", nil)
	}
	return found
}

// excuses reports whether a limit reads a header by the name that was sent. A limit in mode Shadow must not open a way
// around an enforced one.
func (s *Spellings) excuses(sent string, read spelled) bool {
	return slices.ContainsFunc(s.names, func(own spelled) bool {
		return (own.enforced || !read.enforced) && strings.EqualFold(own.name, sent)
	})
}

// resembles reports whether a name differs from a lower-case one at most in its case and its separators.
func resembles(sent, read string) bool {
	if len(sent) != len(read) {
		return false
	}
	for i := range len(sent) {
		c := sent[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != read[i] && (!isSeparator(c) || !isSeparator(read[i])) {
			return false
		}
	}
	return true
}

// WithHyphens returns the one form of all spellings of a lower-case name.
func WithHyphens(name string) string {
	return strings.Map(func(c rune) rune {
		if c < utf8.RuneSelf && isSeparator(byte(c)) {
			return '-'
		}
		return c
	}, name)
}

// isSeparator reports whether a byte is punctuation that RFC 9110 allows in a name.
func isSeparator(c byte) bool {
	switch c {
	case '-', '_', '.', '!', '#', '$', '%', '&', '\'', '*', '+', '^', '`', '|', '~':
		return true
	}
	return false
}

func lengthBit(name string) uint64 { return 1 << (len(name) % 64) }
