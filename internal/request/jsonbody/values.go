package jsonbody

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// values collects what the parsers find, and their problems.
type values struct {
	fields    []field
	enforces  bool             // some field is enforced
	onlyASCII bool             // the body has another charset than UTF-8
	problem   *request.Refusal // with the whole body, or with an enforced field; nothing more is read then
	changes   int              // see Reader.Changes
	names     int              // of the parameters or parts of a form so far

	// These are offsets in a form, at which values of guarded fields begin: the first one that has not been released, and one
	// that has not ended. They are 0 without such a value.
	newAt, openAt int64
}

type field struct {
	Field
	folded string // the name
	inForm canonical.Name

	// guarded means that the application must not get a value before the limits have it. Without enforced fields, all count
	// as guarded, so that shadow limits are decided at the same points of the body.
	guarded bool

	all       []string       // the distinct values, in their order
	positions map[string]int // in all; nil while it has one value
	size      int            // of all, see maxList
	released  int            // how many of all the application may get
	problem   *request.Refusal

	inBody  bool
	mayLack bool // see Reader.MayLack

	// The rest is for JSON.
	inJSON    string
	first     byte   // of that value as it is written; 0 until it is seen
	parents   []int  // those seen so far, each as the length of its path
	list      []byte // the elements so far, while the value is an open list
	listDepth int    // how deep the elements are nested; 0 outside a list
}

// maxList bounds the memory for the values of one field, in bytes. Each value counts valueOverhead more than its length.
const maxList, valueOverhead = 128 << 10, 32

func newValues(fields []Field) values {
	v := values{fields: make([]field, len(fields)), enforces: slices.ContainsFunc(fields, func(f Field) bool { return f.Enforced })}
	for i, f := range fields {
		name := []byte(f.Name)
		v.fields[i] = field{
			Field: f, folded: string(canonical.AppendFolded(nil, name)), inForm: canonical.Name{}.Respell(name, true), guarded: f.Enforced || !v.enforces,
		}
	}
	return v
}

// named returns a field, or nil if the reader was not given its name.
func (v *values) named(name string) *field {
	for i := range v.fields {
		if f := &v.fields[i]; f.Name == name {
			return f
		}
	}
	return nil
}

// isAtOrBelow reports whether a folded path is the name of the field, or that of one of its parents.
func (f *field) isAtOrBelow(path []byte) bool {
	n := len(path)
	return len(f.folded) >= n && (len(f.folded) == n || f.folded[n] == '.') && f.folded[:n] == string(path)
}

// beginValue notes that the value of a name begins at an offset of a form. It reports whether that is a field. Sent is the name
// in the client's spelling.
func (v *values) beginValue(name canonical.Name, sent []byte, at int64) (wanted bool) {
	v.names++
	v.each(name, func(f *field) {
		wanted = true
		if f.guarded {
			v.openAt = at
		}
		if v.names > canonical.SureParameters || !canonical.IsExactName(sent, f.Name) {
			v.doubt(f)
		}
	})
	return wanted
}

// doubt notes that an application may not take a value for that of a field.
func (v *values) doubt(f *field) {
	if !f.mayLack && len(f.all) > 0 {
		v.changes++
	}
	f.mayLack = true
}

// endValue visits the fields with the name of a form's value, which has ended.
func (v *values) endValue(name canonical.Name, visit func(*field)) {
	v.each(name, visit)
	v.openAt = 0
}

// each visits the fields with a name that have had no problem.
func (v *values) each(name canonical.Name, visit func(*field)) {
	for i := range v.fields {
		if f := &v.fields[i]; f.problem == nil && name.Means(f.inForm) {
			visit(f)
		}
	}
}

const (
	tooLong  = "is longer than 1 KiB. Send a shorter value."
	notPlain = "has a Content-Transfer-Encoding or another charset. Send it as plain UTF-8."
)

func (v *values) rejectAsTooLong(f *field) { v.reject(f, tooLong) }

// setJSON adds the value in a JSON object, which begins with a byte. No honest client repeats a key there.
func (v *values) setJSON(f *field, value string, first byte) {
	if f.first != 0 && value != f.inJSON {
		v.reject(f, "occurs twice with different values. Send it once.")
		return
	}
	f.first = first
	f.inJSON = value
	v.addFromBody(f, value)
}

func (v *values) addFromBody(f *field, value string) {
	f.inBody = true
	if v.onlyASCII && !isASCII(value) {
		v.reject(f, notPlain)
	}
	v.add(f, value)
}

// add notes a value that some server finds for a field.
func (v *values) add(f *field, value string) {
	at, known := f.positions[value]
	known = known || (len(f.all) > 0 && f.all[0] == value)
	switch {
	case f.problem != nil, v.failed(), known && at < f.released:
		return
	case known:
	case len(value) > MaxValue:
		v.reject(f, tooLong)
	case f.size > maxList:
		v.reject(f, "has too many different values. Send a shorter list.")
		f.problem.Reason = request.TooManyValues
	default:
		f.append(strings.Clone(value))
		v.changes++
	}
	if f.guarded {
		v.newAt = cmp.Or(v.newAt, v.openAt)
	}
}

func (f *field) append(value string) {
	if len(f.all) == 1 {
		f.positions = map[string]int{}
	}
	if f.positions != nil {
		f.positions[value] = len(f.all)
	}
	f.all = append(f.all, value)
	f.size += len(value) + valueOverhead
}

// reject reports a problem with one field.
func (v *values) reject(f *field, problem string) {
	if f.problem != nil || v.failed() {
		return
	}
	f.problem = &request.Refusal{Status: http.StatusBadRequest, Detail: "The field '" + f.Name + "' " + problem}
	v.changes++
	if f.Enforced {
		v.problem = f.problem
	}
}

// fail reports a problem with the whole body.
func (v *values) fail(status int, detail string) {
	if v.problem == nil {
		v.problem = &request.Refusal{Status: status, Detail: detail}
		v.changes++
	}
}

func (v *values) failed() bool { return v.problem != nil }

// keep appends p to a text until that is one byte longer than limit, which marks it as too long.
func keep(text, p []byte, limit int) []byte {
	return append(text, p[:min(len(p), limit+1-len(text))]...)
}
