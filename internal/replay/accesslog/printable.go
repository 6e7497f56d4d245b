package accesslog

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable returns text that a terminal shows as it is, on one line. Control characters, invisible characters such
// as bidi overrides, and invalid UTF-8 become escapes such as \x1b and \u202e. A second call changes nothing.
func Printable(text string) string {
	var out strings.Builder
	done := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		invalid := r == utf8.RuneError && size == 1
		if invalid || !unicode.IsPrint(r) {
			out.WriteString(text[done:i])
			switch {
			case size == 1:
				fmt.Fprintf(&out, `\x%02x`, text[i])
			case r <= 0xffff:
				fmt.Fprintf(&out, `\u%04x`, r)
			default:
				fmt.Fprintf(&out, `\U%08x`, r)
			}
			done = i + size
		}
		i += size
	}
	if done == 0 {
		return text
	}
	return out.String() + text[done:]
}
