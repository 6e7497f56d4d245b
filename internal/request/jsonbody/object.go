package jsonbody

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// object finds the fields in a JSON object.
type object struct {
	values  *values
	grammar grammar
	closed  bool

	// levels are the open objects and arrays that can contain a field, from the outside in.
	levels []level
	path   []byte // of the current value, folded, with dots; valid only within the last level
	key    []byte // memory for a key with escapes
}

type level struct {
	prefix int // the length of its path, with the dot

	// These are for an array.
	isArray  bool
	elements int // so far
	matters  int // the number of its first elements that a field can be in
}

const invalidJSON = "The body is not a valid JSON object. Send standard JSON, without comments."

func (o *object) write(p []byte) {
	for len(p) > 0 && !o.closed && !o.values.failed() {
		t, n := o.grammar.next(p)
		switch {
		case t == tooDeep:
			o.values.fail(http.StatusBadRequest, "The JSON in the body has more than "+strconv.Itoa(maxDepth)+" levels. Send a flatter object.")
		case t == invalid && p[n-1] == 0:
			o.values.fail(http.StatusUnsupportedMediaType, notUTF8)
		case !o.accept(t):
			o.values.fail(http.StatusBadRequest, invalidJSON)
		}
		p = p[n:]
	}
	if o.closed && len(bytes.TrimLeft(p, space)) > 0 {
		o.values.fail(http.StatusBadRequest, "The body has data after its JSON object. Send one object in each request.")
	}
}

// accept reads a token, and reports whether it is valid.
func (o *object) accept(t token) bool {
	switch t {
	case key:
		return o.readKey(o.grammar.text)
	case scalar:
		return o.readScalar(o.grammar.text)
	case opening:
		o.enter()
	case closing:
		o.leave()
	}
	return t != invalid
}

// readKey makes the grammar return the value of a key, if a field can be in it.
func (o *object) readKey(raw []byte) bool {
	if len(raw) > maxText {
		return true
	}
	name := raw[1 : len(raw)-1]
	if slices.Contains(name, '\\') {
		var ok bool
		if o.key, ok = appendUnquoted(o.key[:0], raw); !ok {
			return false
		}
		name = o.key
	}
	o.path = canonical.AppendFolded(o.path[:o.levels[len(o.levels)-1].prefix], name)
	o.grammar.top().watchesNext = o.leadsToField(name)
	return true
}

// leadsToField reports whether the path is the name of a field, or of an object or array around one. It doubts the fields that
// spell its last key differently.
func (o *object) leadsToField(key []byte) (leads bool) {
	for i := range o.values.fields {
		f := &o.values.fields[i]
		if !f.isAtOrBelow(o.path) {
			continue
		}
		leads = true
		if keyAt(f.Name, len(o.levels)) != string(key) {
			o.values.doubt(f)
		}
	}
	return leads
}

// keyAt returns the part of a field's name at a depth, which counts from 1.
func keyAt(name string, depth int) (key string) {
	for range depth {
		key, name, _ = strings.Cut(name, ".")
	}
	return key
}

func (o *object) readScalar(raw []byte) bool {
	if wanted, _ := o.beginValue(false); !wanted {
		return true
	}
	text, ok := scalarText(raw)
	if ok {
		o.deliver(text, raw[0])
	}
	return ok
}

// enter follows the beginning of an object or an array.
func (o *object) enter() {
	f := o.grammar.top()
	if len(o.levels) > 0 {
		wanted, leads := o.beginValue(f.isArray)
		if wanted && f.isArray {
			o.deliver("", '[')
		} else if wanted {
			o.deliver("", '{')
		}
		if !leads {
			return
		}
		o.path = append(o.path, '.')
	}
	l := level{prefix: len(o.path), isArray: f.isArray}
	if f.isArray {
		l.matters = o.elementsThatMatter()
	} else {
		f.keys = o.namesBelow()
	}
	o.levels = append(o.levels, l)
	f.watchesNext = l.matters > 0
	f.watchesEnd = true
}

// namesBelow returns the rest of each field's name that begins with the path, which ends with a dot or is empty.
func (o *object) namesBelow() (names []string) {
	for i := range o.values.fields {
		if rest, below := strings.CutPrefix(o.values.fields[i].folded, string(o.path)); below {
			names = append(names, rest)
		}
	}
	return names
}

// elementsThatMatter returns level.matters for the array that begins.
func (o *object) elementsThatMatter() (n int) {
	for i := range o.values.fields {
		if o.values.fields[i].listDepth == len(o.levels)+1 {
			n = MaxValue + 2 // the commas between so many elements are already too long
		}
	}
	for _, name := range o.namesBelow() {
		first, _, _ := strings.Cut(name, ".")
		if position, err := strconv.Atoi(first); err == nil {
			n = max(n, position+1)
		}
	}
	return n
}

// beginValue compares the path of a value with the fields. Wanted means that it is a field, or an element of one. Leads
// means that its content matters.
func (o *object) beginValue(isArray bool) (wanted, leads bool) {
	depth := len(o.levels)
	if l := &o.levels[depth-1]; l.isArray {
		o.path = strconv.AppendInt(o.path[:l.prefix], int64(l.elements), 10)
		l.elements++
		o.grammar.frames[depth].watchesNext = l.elements < l.matters
	}
	n := len(o.path)
	for i := range o.values.fields {
		switch f := &o.values.fields[i]; {
		case f.listDepth == depth:
			wanted = true
		case !f.isAtOrBelow(o.path):
		case len(f.folded) == n:
			wanted = true
			leads = leads || isArray
		case slices.Contains(f.parents, n): // some parsers merge the two, and others keep one
			o.values.reject(f, "is within a field that occurs twice. Send each key once.")
		default:
			f.parents = append(f.parents, n)
			leads = true
		}
	}
	return wanted, leads
}

// deliver gives the current value, which begins with a byte, to the fields that are that value or a list around it. Lists
// look as in package claims.
func (o *object) deliver(text string, first byte) {
	depth := len(o.levels)
	for i := range o.values.fields {
		switch f := &o.values.fields[i]; {
		case f.listDepth == depth:
			if o.levels[depth-1].elements > 1 {
				f.list = keep(f.list, []byte{','}, MaxValue)
			}
			f.list = keep(f.list, []byte(strings.ReplaceAll(text, ",", "%2C")), MaxValue)
		case f.folded != string(o.path):
		case first == '[':
			f.list = f.list[:0]
			f.listDepth = depth + 1
		default:
			o.values.setJSON(f, text, first)
		}
	}
}

// leave follows the end of the last level.
func (o *object) leave() {
	o.levels = o.levels[:len(o.levels)-1]
	o.closed = len(o.levels) == 0
	for i := range o.values.fields {
		if f := &o.values.fields[i]; f.listDepth > len(o.levels) {
			f.listDepth = 0
			o.values.setJSON(f, string(f.list), '[')
		}
	}
}
