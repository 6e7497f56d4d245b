package jsonbody

import (
	"bytes"
	"slices"
	"unicode"
)

// formName is a name in a form or a query, in one spelling for all that some server takes for the same name:
//
//   - Go's decoders ignore case, Django ignores spaces around a name, and Express ignores a byte-order mark.
//   - Express, Rails and PHP read a[b] as a nested field, and a[] or a[0] as a list. Express reads [a] as a.
//   - PHP turns dots and spaces into underscores, and ends a name at a NUL.
type formName struct {
	text []byte
	list int // the length of text without a final position, such as [0]
}

func (n *formName) set(name []byte) {
	if at := slices.Index(name, 0); at >= 0 {
		name = name[:at]
	}
	name = bytes.TrimFunc(name, isIgnored)
	for bytes.HasSuffix(name, []byte("[]")) {
		name = name[:len(name)-len("[]")]
	}
	n.text = n.text[:0]
	base := withoutPosition(name)
	n.append(base)
	n.list = len(n.text)
	n.append(name[len(base):])
}

func isIgnored(r rune) bool { return r <= ' ' || r == '\ufeff' || r > '~' && unicode.IsSpace(r) }

// withoutPosition returns a name without a final number in brackets.
func withoutPosition(name []byte) []byte {
	rest, closes := bytes.CutSuffix(name, []byte("]"))
	if !closes {
		return name
	}
	if base, opens := bytes.CutSuffix(bytes.TrimRight(rest, "0123456789"), []byte("[")); opens {
		return base
	}
	return name
}

// append adds a part of the name, with one separator for all.
func (n *formName) append(part []byte) {
	from := len(n.text)
	folded := appendFolded(n.text, part)
	n.text = folded[:from]
	for _, c := range folded[from:] {
		switch {
		case c == ']', c == '[' && len(n.text) == 0:
		case c == '[', c == '_', c == ' ':
			n.text = append(n.text, '.')
		default:
			n.text = append(n.text, c)
		}
	}
}

// is reports whether a server may take the name for that of a field.
func (n *formName) is(f *field) bool {
	return f.inForm == string(n.text) || f.inForm == string(n.text[:n.list])
}
