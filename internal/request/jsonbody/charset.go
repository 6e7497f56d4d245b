package jsonbody

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// charset says how a server may decode text with a label.
type charset uint8

const (
	isUTF8       charset = iota
	extendsASCII         // a text of only ASCII means the same as in UTF-8
	isForeign            // even ASCII may mean something else, as in UTF-7, UTF-16 and ISO-2022
)

var supersetsOfASCII = regexp.MustCompile(
	`^(iso[-_]?8859[-_]\d+|latin-?\d+|(windows-|cp)(125\d|874)|koi8-[ru]|tis-620|macintosh|euc-(jp|kr)|gb(k|2312|18030)|big5|shift[-_]jis|windows-31j)$`)

func charsetOf(label string) charset {
	label = strings.ToLower(label)
	switch {
	case label == "", label == "utf-8", label == "utf8", label == "us-ascii", label == "ascii":
		return isUTF8
	case supersetsOfASCII.MatchString(label):
		return extendsASCII
	}
	return isForeign
}

func isASCII[Text string | []byte](text Text) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// decodeLatin1 fails for the control characters that some servers read as those of Windows-1252.
func decodeLatin1(text string) (_ string, ok bool) {
	var decoded []byte
	for _, c := range []byte(text) {
		if c >= 0x80 && c < 0xa0 {
			return "", false
		}
		decoded = utf8.AppendRune(decoded, rune(c))
	}
	return string(decoded), true
}
