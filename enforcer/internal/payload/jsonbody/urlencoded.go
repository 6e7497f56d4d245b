package jsonbody

import (
	"net/url"
	"slices"
)

// urlencoded parses application/x-www-form-urlencoded. Some servers also split it at semicolons. So a name may follow
// a semicolon, and a value that is read must not contain one.
type urlencoded struct {
	values          *values
	text            []byte // of the current name, or of a value that is read
	name            formName
	inValue, wanted bool
	ended           bool
	read            int64 // bytes
}

// maxEscaped is the length of the longest text whose value can fit MaxValue.
const maxEscaped = 3 * MaxValue

func (u *urlencoded) write(p []byte) {
	for len(p) > 0 && !u.values.failed {
		n := 0
		for n < len(p) && p[n] != '&' && p[n] != ';' && (p[n] != '=' || u.inValue) {
			n++
		}
		if !u.inValue || u.wanted {
			u.text = keep(u.text, p[:n], maxEscaped)
		}
		if u.wanted && len(u.text) > maxEscaped {
			u.values.each(&u.name, u.values.rejectAsTooLong)
			u.wanted = false
		}
		u.read += int64(min(n+1, len(p)))
		if n == len(p) {
			return
		}
		if p[n] == '=' {
			u.endName()
		} else {
			u.endPair(p[n] == ';')
		}
		p = p[n+1:]
	}
}

func (u *urlencoded) endName() {
	name := u.text
	if slices.ContainsFunc(name, func(c byte) bool { return c == '%' || c == '+' }) {
		plain, _ := url.QueryUnescape(string(name)) // servers drop a malformed name, or leave its percent sign in place
		name = []byte(plain)
	}
	u.name.set(name)
	u.text = u.text[:0]
	u.inValue = true
	u.wanted = u.values.beginValue(&u.name, u.read)
}

func (u *urlencoded) endPair(semicolon bool) {
	if !u.inValue {
		u.endName()
	}
	if u.wanted {
		value, err := url.QueryUnescape(string(u.text))
		u.values.endValue(&u.name, func(f *field) {
			if err != nil || semicolon {
				u.values.reject(f, "has a stray percent sign or semicolon. Send them as %25 and %3B.")
			} else {
				u.values.set(f, value)
			}
		})
	}
	u.text = u.text[:0]
	u.inValue = false
	u.wanted = false
}

func (u *urlencoded) end() {
	u.endPair(false)
	u.ended = true
}

func (u *urlencoded) closed() bool { return u.ended }

func (u *urlencoded) unread() int { return 0 }
