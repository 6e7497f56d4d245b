package jsonbody

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/jsonscan"
)

// object parses a JSON object. It checks the structure and the scalars, because a lenient parser could find other
// fields in anything else. It does not check within strings that no limit reads: all parsers agree where they end.
type object struct {
	values  *values
	scanner jsonscan.Scanner
	next    expectation

	// levels are the open objects and arrays that can contain a field, from the outside in.
	levels []level
	path   []byte // of the current value, folded, with dots; valid only within the last level
	text   []byte // of the current key or scalar, if it matters
	wanted bool   // the current scalar is a field, or an element of one
	quoted bool   // the current scalar is a string
}

type level struct {
	prefix   int // the length of its path, with the dot
	elements int // so far, if it is an array
}

// expectation is what the grammar allows next. The scanner itself accepts any number of commas and colons.
type expectation uint8

const (
	aValue      expectation = iota
	aValueOrEnd             // of an array
	aKey
	aKeyOrEnd
	aColon
	aCommaOrEnd
	nothing
)

// maxText is the length of the longest string whose value can fit MaxValue: an escape has six bytes.
const maxText = 6*MaxValue + 2

const invalidJSON = "The body is not a valid JSON object. Send standard JSON, without comments."

func (o *object) closed() bool { return o.next == nothing }

func (o *object) write(p []byte) {
	for len(p) > 0 && !o.values.failed {
		if o.closed() {
			if len(bytes.TrimLeft(p, " \t\r\n")) > 0 {
				o.values.fail(http.StatusBadRequest, "The body has data after its JSON object. Send one object in each request.")
			}
			return
		}
		token, n := o.scanner.Next(p)
		switch {
		case token == jsonscan.Invalid && p[0] == 0:
			o.values.fail(http.StatusUnsupportedMediaType, notUTF8)
		case token == jsonscan.ValueStart && (o.next == aValue || o.next == aValueOrEnd):
			n = o.beginValue(p[0])
		case !o.accept(token, p[:n]):
			o.values.fail(http.StatusBadRequest, invalidJSON)
		}
		p = p[n:]
	}
}

// accept reads a token, and reports whether it is valid here.
func (o *object) accept(token jsonscan.Token, p []byte) bool {
	switch token {
	case jsonscan.Separator:
		return o.separate(p[0])
	case jsonscan.KeyPart, jsonscan.KeyEnd:
		if o.next != aKey && o.next != aKeyOrEnd {
			return false
		}
		if o.inLevel() {
			o.text = keep(o.text, p, maxText)
		}
		return token == jsonscan.KeyPart || o.endKey()
	case jsonscan.ValuePart, jsonscan.ValueEnd:
		if o.wanted {
			o.text = keep(o.text, p, maxText)
		}
		return token == jsonscan.ValuePart || o.endScalar()
	case jsonscan.ObjectEnd, jsonscan.ArrayEnd:
		if o.next != aCommaOrEnd && o.next != aKeyOrEnd && o.next != aValueOrEnd {
			return false
		}
		o.leave()
		return true
	}
	return false
}

func (o *object) separate(c byte) bool {
	switch {
	case c == ':' && o.next == aColon, c == ',' && o.next == aCommaOrEnd && o.scanner.InArray():
		o.next = aValue
	case c == ',' && o.next == aCommaOrEnd:
		o.next = aKey
	default:
		return jsonscan.IsSpace(c)
	}
	return true
}

// inLevel reports whether the innermost object or array can contain a field.
func (o *object) inLevel() bool { return len(o.levels) == o.scanner.Depth() }

func (o *object) endKey() bool {
	o.next = aColon
	if !o.inLevel() {
		return true
	}
	key := o.text[1 : len(o.text)-1] // if it was cut, it is still too long for a name
	if len(o.text) <= maxText && bytes.IndexByte(key, '\\') >= 0 {
		var plain string
		if json.Unmarshal(o.text, &plain) != nil {
			return false
		}
		key = []byte(plain)
	}
	o.path = appendFolded(o.path[:o.levels[len(o.levels)-1].prefix], key)
	o.text = o.text[:0]
	return true
}

// beginValue handles the first byte of a value, and returns how many bytes it has consumed.
func (o *object) beginValue(c byte) int {
	depth := o.scanner.Depth()
	o.wanted, o.quoted = false, c == '"'
	leads := depth == 0 || o.inLevel() && o.match(c)
	switch {
	case c != '{' && c != '[':
		return 0
	case depth == jsonscan.MaxDepth:
		o.values.fail(http.StatusBadRequest, "The JSON in the body has more than "+strconv.Itoa(jsonscan.MaxDepth)+" levels. Send a flatter object.")
		return 0
	}
	if o.wanted {
		o.deliver("", c == '[')
	}
	if leads {
		if depth > 0 {
			o.path = append(o.path, '.')
		}
		o.levels = append(o.levels, level{prefix: len(o.path)})
	}
	if c == '{' {
		o.scanner.Enter()
		o.next = aKeyOrEnd
	} else {
		o.scanner.EnterArray()
		o.next = aValueOrEnd
	}
	return 1
}

// match compares the path of a value that begins with c with the fields. It reports whether the value's content matters.
func (o *object) match(c byte) (leads bool) {
	if o.scanner.InArray() {
		l := &o.levels[len(o.levels)-1]
		o.path = strconv.AppendInt(o.path[:l.prefix], int64(l.elements), 10)
		l.elements++
	}
	n := len(o.path)
	for i := range o.values.fields {
		switch f := &o.values.fields[i]; {
		case f.listDepth == o.scanner.Depth():
			o.wanted = true
		case len(f.folded) < n || f.folded[:n] != string(o.path):
		case len(f.folded) == n:
			o.wanted, leads = true, leads || c == '['
		case f.folded[n] != '.':
		case slices.Contains(f.parents, n): // some parsers merge the two, and others keep one
			o.values.reject(f, "is within a field that occurs twice. Send each key once.")
		default:
			f.parents, leads = append(f.parents, n), true
		}
	}
	return leads
}

func (o *object) endScalar() bool {
	o.next = aCommaOrEnd
	if !o.quoted && !json.Valid(o.scanner.Text()) {
		return false
	}
	if !o.wanted {
		return true
	}
	text, ok := scalarText(o.text)
	o.text = o.text[:0]
	if ok {
		o.deliver(text, false)
	}
	return ok
}

// deliver gives the current value to the fields that are that value, or a list around it. Lists look as in package claims.
func (o *object) deliver(text string, opensList bool) {
	depth := o.scanner.Depth()
	for i := range o.values.fields {
		switch f := &o.values.fields[i]; {
		case f.listDepth == depth:
			if o.levels[depth-1].elements > 1 {
				f.list = keep(f.list, []byte{','}, MaxValue)
			}
			f.list = keep(f.list, []byte(strings.ReplaceAll(text, ",", "%2C")), MaxValue)
		case f.folded != string(o.path):
		case opensList:
			f.list, f.listDepth = f.list[:0], depth+1
		default:
			f.inJSON = true
			o.values.set(f, text)
		}
	}
}

// leave follows the end of an object or an array.
func (o *object) leave() {
	depth := o.scanner.Depth()
	if o.next = aCommaOrEnd; depth == 0 {
		o.next = nothing
	}
	if len(o.levels) <= depth {
		return
	}
	o.levels = o.levels[:depth]
	for i := range o.values.fields {
		if f := &o.values.fields[i]; f.listDepth > depth {
			f.listDepth, f.inJSON = 0, true
			o.values.set(f, string(f.list))
		}
	}
}

// scalarText returns one text for all spellings of a scalar, and false if the scalar is invalid.
func scalarText(raw []byte) (string, bool) {
	switch {
	case len(raw) > maxText:
		return string(raw), true // too long, whatever it means
	case raw[0] == '"':
		var text string
		err := json.Unmarshal(raw, &text)
		return text, err == nil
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
