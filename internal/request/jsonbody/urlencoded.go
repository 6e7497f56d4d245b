package jsonbody

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// urlencoded finds the parameters in application/x-www-form-urlencoded that have the name of a field, and reads them like
// a query. Some servers also split a form at semicolons, so a name may follow one.
type urlencoded struct {
	values  *values
	state   parameterState
	text    []byte // the current name, and the rest of its parameter while that is kept
	name    canonical.Name
	valueAt int // in text

	isLatin1       bool // as in the forms of many clients in Java
	afterSemicolon bool // the current name follows one
	ended          bool
	read           int64 // bytes

	// These are reused.
	decoded []byte
	found   []string
}

type parameterState uint8

const (
	inName parameterState = iota
	skipping
	keeping
)

// maxEscaped is the length of the longest text whose value can fit MaxValue.
const maxEscaped = 3 * MaxValue

func (u *urlencoded) write(p []byte) {
	for len(p) > 0 && !u.values.failed() {
		n := 0
		for n < len(p) && p[n] != '&' && p[n] != ';' && (p[n] != '=' || u.state != inName) {
			n++
		}
		if u.state == keeping && len(u.text)-u.valueAt+n > maxEscaped {
			u.dropValue()
			continue
		}
		switch u.state {
		case inName:
			u.text = keep(u.text, p[:n], maxEscaped)
		case keeping:
			u.text = append(u.text, p[:n]...)
		}
		u.read += int64(min(n+1, len(p)))
		if n == len(p) {
			return
		}
		u.separate(p[n])
		p = p[n+1:]
	}
}

// separate reads an equals sign, a semicolon or an ampersand.
func (u *urlencoded) separate(c byte) {
	if u.state == inName {
		u.endName()
	}
	switch {
	case u.state == keeping && c == ';': // the value of any field may follow
		u.values.openAt = cmp.Or(u.values.openAt, u.read)
		u.text = append(u.text, c)
	case c == '=':
		u.text = append(u.text, c)
	default:
		if u.state == keeping {
			u.endParameter()
		}
		u.state = inName
		u.text = u.text[:0]
		u.afterSemicolon = c == ';'
	}
}

func (u *urlencoded) endName() {
	u.decoded = canonical.AppendDecoded(u.decoded[:0], u.text)
	u.name = u.name.Respell(u.decoded, true)
	u.valueAt = len(u.text) + len("=")
	u.state = skipping
	if u.values.beginValue(u.name, u.decoded, u.read) {
		u.state = keeping
	}
}

func (u *urlencoded) endParameter() {
	parameter := string(u.text)
	if u.afterSemicolon {
		parameter = ";" + parameter
	}
	for i := range u.values.fields {
		f := &u.values.fields[i]
		u.found = canonical.AppendFormValues(u.found[:0], parameter, f.Name, canonical.AnySpelling)
		if len(u.found) == 1 && !u.name.Means(f.inForm) { // it is only missing from this parameter
			continue
		}
		for _, value := range u.found {
			u.add(f, value)
		}
	}
	u.values.openAt = 0
}

// add gives a field a value. Some servers decode Latin-1, and others ignore the charset.
func (u *urlencoded) add(f *field, value string) {
	if u.isLatin1 {
		if decoded, ok := decodeLatin1(value); ok {
			f.inBody = true
			u.values.add(f, decoded)
			u.values.add(f, value)
			return
		}
	}
	u.values.addFromBody(f, value)
}

// dropValue rejects a value that is too long. If only shadow limits read it, other fields may still follow its semicolons.
func (u *urlencoded) dropValue() {
	u.values.endValue(u.name, u.values.rejectAsTooLong)
	u.state = skipping
	if at := bytes.IndexByte(u.text, ';'); at >= 0 {
		rest := slices.Clone(u.text[at:])
		u.read -= int64(len(rest))
		u.write(rest)
	}
}

func (u *urlencoded) end() {
	u.separate('&')
	u.ended = true
}

func (u *urlencoded) closed() bool { return u.ended }

func (u *urlencoded) unread() int { return 0 }
