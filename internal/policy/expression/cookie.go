package expression

import (
	"errors"
	"net/url"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

const cookieHeader = "cookie"

// ErrAmbiguousCookie is the error of an expression that reads a cookie with several values. Some applications use the
// first value, and others the last. If a limit chose one, a client could send a random value in that place, and get a new
// quota for each request. Unlike a repeated header, it does not refuse the request: a browser sends a name twice if two
// paths or domains have set it.
var ErrAmbiguousCookie = errors.New("the request has different values for the cookie")

// cookie returns the value of a cookie. Names ignore case, as in ASP.NET.
func (in *Input) cookie(name string) (value string) {
	header := request.Find(in.HTTP.Headers, cookieHeader)
	if !in.spend(int64(len(header))) {
		return ""
	}
	found := false
	for pair := range strings.SplitSeq(header, ";") {
		key, text, ok := strings.Cut(pair, "=")
		if !ok || !strings.EqualFold(strings.TrimSpace(key), name) {
			continue
		}
		text = cookieValue(text)
		if found && text != value {
			in.fail(ErrAmbiguousCookie)
			return ""
		}
		value = text
		found = true
	}
	return value
}

// cookieValue removes quotes and percent-encoding, as many applications do. Otherwise one session would have many
// spellings, each with its own quota.
func cookieValue(text string) string {
	text = strings.TrimSpace(text)
	if len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}
