package jsonbody

import (
	"net/http"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// values collects what the parsers find, and their first problem that refuses the request.
type values struct {
	fields  []field
	frozen  bool
	failed  bool // nothing more is read; there is no refusal if only shadow limits read the body
	refusal *request.Refusal
}

type field struct {
	Field
	folded       string // the name
	value        string
	seen, inJSON bool

	// The rest is for JSON.
	parents   []int  // those seen so far, each as the length of its path
	list      []byte // the elements so far, while the value is an open list
	listDepth int    // how deep the elements are nested; 0 outside a list
}

func newValues(fields []Field) values {
	v := values{fields: make([]field, len(fields))}
	for i, f := range fields {
		v.fields[i] = field{Field: f, folded: string(appendFolded(nil, []byte(f.Name)))}
	}
	return v
}

// appendFolded appends a form of a key that is the same for all its spellings in upper and lower case. Go's servers
// match keys that way, so that even the Kelvin sign is a k.
func appendFolded(to, key []byte) []byte {
	for len(key) > 0 {
		r, n := utf8.DecodeRune(key)
		to, key = utf8.AppendRune(to, unicode.ToLower(unicode.ToUpper(r))), key[n:]
	}
	return to
}

// reads reports whether a folded name is that of a field.
func (v *values) reads(name []byte) bool {
	for i := range v.fields {
		if v.fields[i].folded == string(name) {
			return true
		}
	}
	return false
}

// each visits the fields with a folded name.
func (v *values) each(name []byte, visit func(*field)) {
	for i := range v.fields {
		if f := &v.fields[i]; f.folded == string(name) {
			visit(f)
		}
	}
}

const tooLong = "is longer than 1 KiB. Send a shorter value."

func (v *values) set(f *field, value string) {
	switch {
	case len(value) > MaxValue:
		v.reject(f, tooLong)
	case f.seen && value != f.value:
		v.reject(f, "occurs twice with different values. Send it once.")
	case v.frozen && value != f.value:
		v.reject(f, "comes after the request was admitted. Send it earlier in the body.")
	default:
		f.value, f.seen = value, true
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
	if !v.failed && slices.ContainsFunc(v.fields, func(f field) bool { return f.Enforced }) {
		v.refusal = &request.Refusal{Status: status, Detail: detail}
	}
	v.failed = true
}

// keep appends p to a text until that is one byte longer than limit, which marks it as too long.
func keep(text, p []byte, limit int) []byte {
	return append(text, p[:min(len(p), limit+1-len(text))]...)
}
