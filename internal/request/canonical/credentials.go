package canonical

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// schemes has the common schemes of the header Authorization, as clients usually write them.
var schemes = [...]string{"Bearer", "Basic", "Token", "ApiKey", "Api-Key", "Key", "JWT", "Bot", "OAuth", "DPoP", "Digest", "Negotiate"}

// Authorization returns a value of that header with one space after its scheme, and with the usual case of a common scheme.
// Servers ignore both, so a client could otherwise make many keys of one token. The token keeps its case, and so does a rare
// scheme, whose usual case is unknown. It allocates nothing for the usual spelling.
func Authorization(value string) string {
	value = strings.TrimFunc(value, isBlank)
	end := strings.IndexFunc(value, isBlank)
	if end < 0 {
		return value
	}
	scheme := Scheme(value[:end])
	token := strings.TrimLeftFunc(value[end:], isBlank)
	if scheme == value[:end] && value[end] == ' ' && len(token) == len(value)-end-1 {
		return value
	}
	return scheme + " " + token
}

// Scheme returns the usual spelling of a common scheme, and any other text as it is.
func Scheme(sent string) string {
	for _, usual := range schemes {
		if strings.EqualFold(sent, usual) {
			return usual
		}
	}
	return sent
}

// isBlank reports whether some server strips a character from a part of a header. Python reads headers as Latin-1, in which two
// bytes that are not UTF-8 are spaces.
func isBlank(r rune) bool { return r <= ' ' || r > '~' && (r == utf8.RuneError || unicode.IsSpace(r)) }
