package canonical

import (
	"encoding/hex"
	"net/url"
	"strings"
)

// Servers disagree about queries and forms. This file lists every value that some server finds for a name:
//
//	a=1&a=2   Go and Flask take the first value, Django and PHP the last, and Express both.
//	a=1;b=2   Most read one value. Some split it at the semicolon, and Go drops the parameter.
//	a=100%    Most keep the percent sign. Express decodes nothing of such a value, and Go drops the parameter.
//	a[]=1     Some read this as a, and others as another name, see Name.
//	a=1#&b=2  Some end the query at the fragment, and Go and Starlette read on.

// SureParameters is how many parameters all servers read. Express and PHP ignore the rest.
const SureParameters = 1000

// Spelling says which names an application is sure to take for the one that a limit reads.
type Spelling uint8

// The spellings. Only the first one tells upper from lower case.
const (
	Literal     Spelling = iota // request.query['name']
	AnyCase                     // request.query.anyCase('name')
	AnySpelling                 // request.json['name']
)

// AppendValues appends the values that servers find for a name, and "" if some server finds none. A value may repeat.
// It allocates memory only to decode a value.
func (q Query) AppendValues(to []string, name string, spelling Spelling) []string {
	if before := q.withoutFragment(); len(before) < len(q) {
		to = AppendFormValues(to, before, name, spelling)
	}
	return AppendFormValues(to, string(q), name, spelling)
}

// MayLack reports whether an application may find nothing for the name of a field, although AnySpelling does.
func (q Query) MayLack(name string) bool {
	rest := q.withoutFragment()
	var decoded []byte
	for n := 0; rest != "" && n < SureParameters; n++ {
		var parameter string
		parameter, rest = cut(rest, '&')
		key, value := cut(parameter, '=')
		decoded = AppendDecoded(decoded[:0], key)
		if !IsExactName(decoded, name) {
			continue
		}
		if _, err := url.QueryUnescape(value); err == nil && !strings.Contains(value, ";") {
			return false
		}
	}
	return true
}

// AppendFormValues is Query.AppendValues for a form, which has no fragment.
func AppendFormValues(to []string, form, name string, spelling Spelling) []string {
	allFindOne := false
	hasSemicolons := strings.Contains(form, ";")
	for n, rest := 0, form; rest != ""; n++ {
		var parameter string
		parameter, rest = cut(rest, '&')
		if !hasSemicolons && beginsOtherwise(parameter, name) {
			continue
		}
		var isClear bool
		to, isClear = appendParameter(to, parameter, name, spelling)
		if hasSemicolons && strings.Contains(parameter, ";") {
			isClear = false
			for part := range strings.SplitSeq(parameter, ";") {
				to, _ = appendParameter(to, part, name, spelling)
			}
		}
		isLate := n >= SureParameters && spelling != AnySpelling // for fields, see MayLack
		allFindOne = allFindOne || (isClear && !isLate)
	}
	if !allFindOne {
		to = append(to, "")
	}
	return to
}

// appendParameter appends the decoded values of key=value, if the key may mean the name. IsClear means that all servers find
// this value.
func appendParameter(to []string, parameter, name string, spelling Spelling) (_ []string, isClear bool) {
	if parameter == "" || beginsOtherwise(parameter, name) {
		return to, false
	}
	key, raw := cut(parameter, '=')
	maybe, surely := compareNames(key, name, spelling)
	if !maybe {
		return to, false
	}
	value, err := url.QueryUnescape(raw)
	if err != nil {
		return append(to, string(AppendDecoded(nil, raw)), strings.ReplaceAll(raw, "+", " ")), false
	}
	return append(to, value), surely
}

// beginsOtherwise reports whether the letters with which two texts begin differ. That quickly rules out most parameters.
func beginsOtherwise(parameter, name string) bool {
	const lowerCase = 'a' - 'A'
	isLetter := func(c byte) bool { return c >= 'a' && c <= 'z' }
	for i := range min(len(parameter), len(name)) {
		a := parameter[i] | lowerCase
		b := name[i] | lowerCase
		if !isLetter(a) || !isLetter(b) {
			return false
		}
		if a != b {
			return true
		}
	}
	return false
}

// cut is strings.Cut for one byte, and faster.
func cut(text string, separator byte) (before, after string) {
	if at := strings.IndexByte(text, separator); at >= 0 {
		return text[:at], text[at+1:]
	}
	return text, ""
}

// compareNames reports whether some servers take an encoded key for a name, and whether all do.
func compareNames(key, name string, spelling Spelling) (maybe, surely bool) {
	const usualLength = 64
	var room [3][usualLength]byte
	decoded := AppendDecoded(room[0][:0], key)
	if string(decoded) == name {
		return true, true
	}
	sent := Name{text: room[1][:]}.Respell(decoded, spelling != Literal)
	read := Name{text: room[2][:]}.Respell([]byte(name), spelling != Literal)
	switch {
	case !sent.Means(read):
		return false, false
	case spelling == AnyCase:
		return true, strings.EqualFold(string(decoded), name)
	}
	return true, spelling == AnySpelling
}

// AppendDecoded appends a name or a value of a query without its escapes. A stray percent sign stays.
func AppendDecoded[Text string | []byte](to []byte, raw Text) []byte {
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		switch {
		case c == '+':
			c = ' '
		case c == '%' && i+2 < len(raw):
			var escaped [1]byte
			if _, err := hex.Decode(escaped[:], []byte{raw[i+1], raw[i+2]}); err == nil {
				c = escaped[0]
				i += 2
			}
		}
		to = append(to, c)
	}
	return to
}
