package jsonbody

import (
	"cmp"
	"net/http"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// values collects what the parsers find, and their first problem that refuses the request.
type values struct {
	fields    []field
	onlyASCII bool // the body has another charset than UTF-8
	frozen    bool
	failed    bool // nothing more is read; there is no refusal if only shadow limits read the body
	refusal   *request.Refusal

	// These are offsets in a form, at which values of enforced fields begin: the first one, and one that has not ended.
	// They are 0 without such a value.
	firstAt, openAt int64
}

type field struct {
	Field
	folded string // the name
	inForm string // the name as a formName
	value  string
	query  string // the value in the query
	seen   bool   // in the body

	// The rest is for JSON.
	first     byte   // of the value as it is written; 0 until it is seen
	parents   []int  // those seen so far, each as the length of its path
	list      []byte // the elements so far, while the value is an open list
	listDepth int    // how deep the elements are nested; 0 outside a list
}

func newValues(fields []Field) values {
	v := values{fields: make([]field, len(fields))}
	var name formName
	for i, f := range fields {
		name.set([]byte(f.Name))
		v.fields[i] = field{Field: f, folded: string(appendFolded(nil, []byte(f.Name))), inForm: string(name.text)}
	}
	return v
}

// isAtOrBelow reports whether a folded path is the name of the field, or that of one of its parents.
func (f *field) isAtOrBelow(path []byte) bool {
	n := len(path)
	return len(f.folded) >= n && (len(f.folded) == n || f.folded[n] == '.') && f.folded[:n] == string(path)
}

// appendFolded appends a form of a key that is the same for all its spellings in upper and lower case. Go's servers
// match keys that way, so that even the Kelvin sign is a k.
func appendFolded(to, key []byte) []byte {
	for len(key) > 0 {
		n := 1
		switch c := key[0]; {
		case c >= utf8.RuneSelf:
			var r rune
			r, n = utf8.DecodeRune(key)
			to = utf8.AppendRune(to, unicode.ToLower(unicode.ToUpper(r)))
		case c >= 'A' && c <= 'Z':
			to = append(to, c-'A'+'a')
		default:
			to = append(to, c)
		}
		key = key[n:]
	}
	return to
}

// beginValue notes that the value of a name begins at an offset of a form. It reports whether that is a field.
func (v *values) beginValue(name *formName, at int64) (wanted bool) {
	for i := range v.fields {
		f := &v.fields[i]
		if !name.is(f) {
			continue
		}
		wanted = true
		if f.Enforced {
			v.firstAt = cmp.Or(v.firstAt, at)
			v.openAt = at
		}
	}
	return wanted
}

// endValue visits the fields with the name of a form's value, which has ended.
func (v *values) endValue(name *formName, visit func(*field)) {
	v.openAt = 0
	v.each(name, visit)
}

// each visits the fields with a name.
func (v *values) each(name *formName, visit func(*field)) {
	for i := range v.fields {
		if f := &v.fields[i]; name.is(f) {
			visit(f)
		}
	}
}

const (
	tooLong  = "is longer than 1 KiB. Send a shorter value."
	notPlain = "has a Content-Transfer-Encoding or another charset. Send it as plain UTF-8."
	notQuery = "has another value in the query than in the body. Send it only in the body."
)

func (v *values) rejectAsTooLong(f *field) { v.reject(f, tooLong) }

func (v *values) set(f *field, value string) {
	switch {
	case len(value) > MaxValue:
		v.reject(f, tooLong)
	case v.onlyASCII && !isASCII(value):
		v.reject(f, notPlain)
	case f.query != "" && value != f.query:
		v.reject(f, notQuery)
	case f.seen && value != f.value:
		v.reject(f, "occurs twice with different values. Send it once.")
	case v.frozen && value != f.value:
		v.reject(f, "comes after the request was admitted. Send it earlier in the body, before any file.")
	default:
		f.value = value
		f.seen = true
	}
}

// reject reports a problem with one field.
func (v *values) reject(f *field, problem string) {
	if f.Enforced {
		v.fail(http.StatusBadRequest, "The field '"+f.Name+"' "+problem)
	}
}

// fail reports a problem with the whole body.
func (v *values) fail(status int, detail string) {
	if !v.failed && v.enforces() {
		v.refusal = &request.Refusal{Status: status, Detail: detail}
	}
	v.failed = true
}

func (v *values) enforces() bool {
	return slices.ContainsFunc(v.fields, func(f field) bool { return f.Enforced })
}

// keep appends p to a text until that is one byte longer than limit, which marks it as too long.
func keep(text, p []byte, limit int) []byte {
	return append(text, p[:min(len(p), limit+1-len(text))]...)
}
