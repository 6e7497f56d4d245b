package expression

import (
	"strings"
	"unicode/utf8"
)

// lowerASCII converts the letters A to Z to lower case. It allocates memory only if there is such
// a letter.
func lowerASCII(s string) string {
	for i := range len(s) {
		if 'A' <= s[i] && s[i] <= 'Z' || s[i] >= utf8.RuneSelf {
			return strings.Map(func(r rune) rune { return shift(r, 'A', 'a') }, s)
		}
	}
	return s
}

// upperASCII converts the letters a to z to upper case.
func upperASCII(s string) string {
	for i := range len(s) {
		if 'a' <= s[i] && s[i] <= 'z' || s[i] >= utf8.RuneSelf {
			return strings.Map(func(r rune) rune { return shift(r, 'a', 'A') }, s)
		}
	}
	return s
}

// shift maps a letter of the alphabet that begins at from to the alphabet that begins at to.
func shift(r, from, to rune) rune {
	if from <= r && r < from+26 {
		return r - from + to
	}
	return r
}
