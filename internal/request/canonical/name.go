package canonical

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name is a name in a form or a query, in one spelling for all that some server takes for the same name:
//
//   - Django ignores spaces around a name, and Express ignores a byte-order mark.
//   - Express, Rails and PHP read a[b] as a nested field, and a[] or a[0] as a list. Express reads [a] as a.
//   - PHP turns dots and spaces into underscores, and ends a name at a NUL.
type Name struct {
	text []byte
	list int // the length of text without a final position, such as [0]
}

// Respell returns the Name of a decoded text. It uses the memory of n, which may be the zero value.
func (n Name) Respell(name []byte, anyCase bool) Name {
	if at := slices.Index(name, 0); at >= 0 {
		name = name[:at]
	}
	name = bytes.TrimFunc(name, isIgnored)
	for bytes.HasSuffix(name, []byte("[]")) {
		name = name[:len(name)-len("[]")]
	}
	base := withoutPosition(name)
	list := appendPart(n.text[:0], base, anyCase)
	return Name{text: appendPart(list, name[len(base):], anyCase), list: len(list)}
}

// Means reports whether a server may take a name that a client has sent for one that a limit reads.
func (n Name) Means(read Name) bool {
	return bytes.Equal(n.text, read.text) || bytes.Equal(n.text[:n.list], read.text)
}

// IsExactName reports whether a decoded name in a form is that of a field. The nested field a.b is also written a[b].
func IsExactName(sent []byte, field string) bool {
	if string(sent) == field {
		return true
	}
	first, nested, isNested := strings.Cut(field, ".")
	return isNested && bytes.HasSuffix(sent, []byte("]")) && string(sent) == first+"["+strings.ReplaceAll(nested, ".", "][")+"]"
}

func isIgnored(r rune) bool { return r <= ' ' || r == '\ufeff' || (r > '~' && unicode.IsSpace(r)) }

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

// appendPart adds a part of a name, with one separator for all.
func appendPart(to, part []byte, anyCase bool) []byte {
	if anyCase {
		folded := AppendFolded(to, part)
		to, part = folded[:len(to)], folded[len(to):]
	}
	for _, c := range part {
		switch {
		case c == ']', c == '[' && len(to) == 0:
		case c == '[', c == '_', c == ' ':
			to = append(to, '.')
		default:
			to = append(to, c)
		}
	}
	return to
}

// AppendFolded appends a form of a key that is the same for all its spellings in upper and lower case. Go's servers
// match keys that way, so that even the Kelvin sign is a k.
func AppendFolded(to, key []byte) []byte {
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
