package modelusage

import (
	"unicode/utf16"
	"unicode/utf8"
)

// Content other than text counts by its size.
const (
	mediaTokens        = 1500 // an image or a file in a request, however large
	bytesPerUpload     = 500  // bytes of raw audio or video for each token
	bytesPerSound      = 2000 // bytes of base64 for each token of streamed audio or of a generated image
	bytesPerSealed     = 12   // bytes of encrypted reasoning for each token
	bytesPerUnreadable = 3    // bytes of what may be text for each token
)

// tokensPerSecond converts the duration of audio, where a server reports that in place of tokens.
const tokensPerSecond = 10

// perToken is the number of units in a token. Characters cost fractions of a token.
const perToken = 32

func roundUp(units int64) int64 { return (units + perToken - 1) / perToken }

// estimator estimates the tokens of JSON strings that arrive in chunks. The cost of a byte depends on its class and on those
// of the two bytes before it. The costs keep the estimate between half and twice the count of common tokenizers.
type estimator struct {
	units int64

	classes uint16 // of the last three bytes, 4 bits each
	last    byte
	escape  uint8 // bytes of an unfinished escape
	code    rune  // the digits of an unfinished \uXXXX
}

type class uint8

const (
	space class = iota
	newline
	vowel
	consonant
	capital
	digit
	punctuation
	repeat // the same letter or punctuation as the byte before

	// A character beyond ASCII pays at its first byte.
	continuation
	accented // Latin
	alphabet // Greek, Cyrillic, Hebrew, Arabic
	syllable // Indic scripts, Thai
	ideogram // also kana, Hangul and symbols
	emoji
)

func classOf(c byte) class {
	switch {
	case c == ' ':
		return space
	case c < ' ':
		return newline
	case c == 'a', c == 'e', c == 'i', c == 'o', c == 'u', c == 'y':
		return vowel
	case c >= 'a' && c <= 'z':
		return consonant
	case c >= 'A' && c <= 'Z':
		return capital
	case c >= '0' && c <= '9':
		return digit
	case c < 0x80:
		return punctuation
	case c < 0xc0:
		return continuation
	case c < 0xcd:
		return accented
	case c < 0xe0:
		return alphabet
	case c < 0xe2:
		return syllable
	case c < 0xf0:
		return ideogram
	}
	return emoji
}

// costOf returns the units of a byte of class c that follows a and b.
func costOf(a, b, c class) uint8 {
	switch c {
	case vowel, consonant, capital:
		return letterCost(a, b, c)
	case space: // a single space is part of the next word
		if b == space {
			return 3
		}
	case newline:
		if b == newline || b == punctuation {
			return 8
		}
		return 24
	case digit: // some tokenizers have a token for each digit, and others for three
		if b == space {
			return 32
		}
		return 16
	case punctuation:
		if b == punctuation || b == digit {
			return 16
		}
		return 22
	case repeat:
		return 6
	case accented:
		return 30
	case alphabet:
		return 14
	case syllable:
		return 20
	case ideogram:
		return 28
	case emoji:
		return 58
	}
	return 0
}

// letterCost makes a common word about one token. Runs of consonants and changes of case are rare in words, so they
// indicate random text, which has a token for every two letters.
func letterCost(a, b, c class) uint8 {
	switch {
	case b == repeat || b == continuation:
		return 6
	case b != vowel && b != consonant && b != capital:
		return 24
	case c == capital && b == capital:
		return 13
	case c == capital:
		return 30
	case a == consonant && b == consonant && c == consonant:
		return 24
	}
	return 3
}

// These tables keep branches out of the loop over the bytes.
var byteClasses, byteCosts = func() (classes [256]class, costs [1 << 12]uint8) {
	for c := range classes {
		classes[c] = classOf(byte(c))
	}
	for i := range costs {
		costs[i] = costOf(class(i>>8), class(i>>4&15), class(i&15))
	}
	return classes, costs
}()

// write reads the next part of a JSON string, as it is written. The quotes around it are free.
func (e *estimator) write(p []byte) {
	for len(p) > 0 {
		if e.escape == 0 {
			p = p[e.plain(p, true):]
			if len(p) == 0 {
				return
			}
		}
		if e.escape > 0 || p[0] == '\\' {
			e.unescape(p[0])
		}
		p = p[1:]
	}
}

// plain reads decoded text, and returns the number of bytes read. With quoted, it stops at a quote or a backslash.
func (e *estimator) plain(p []byte, quoted bool) (n int) {
	classes := e.classes
	last := e.last
	units := e.units
	for ; n < len(p); n++ {
		c := p[n]
		if (c == '"' || c == '\\') && quoted {
			break
		}
		k := byteClasses[c]
		if c == last && k >= vowel && k <= punctuation && k != digit {
			k = repeat
		}
		classes = classes<<4 | uint16(k)
		last = c
		units += int64(byteCosts[classes&0xfff])
	}
	e.classes = classes
	e.last = last
	e.units = units
	return n
}

// unescape reads one byte of an escape.
func (e *estimator) unescape(c byte) {
	e.escape++
	switch {
	case e.escape == 1:
	case e.escape == 2 && c == 'u':
		e.code = 0
	case e.escape == 2 && c >= 'a':
		e.character('\n') // all control characters cost the same
	case e.escape == 2:
		e.character(rune(c))
	default:
		e.code = e.code<<4 | rune(c&15+c>>6*9)&15
		if int(e.escape) == len(`\u0000`) {
			e.character(e.code)
		}
	}
}

func (e *estimator) character(r rune) {
	e.escape = 0
	if utf16.IsSurrogate(r) {
		if r >= 0xdc00 { // the first half has paid
			return
		}
		r = utf8.MaxRune
	}
	var encoded [utf8.UTFMax]byte
	e.plain(utf8.AppendRune(encoded[:0], r), false)
}

// endWord keeps the next string from continuing the last word.
func (e *estimator) endWord() { *e = estimator{units: e.units} }
