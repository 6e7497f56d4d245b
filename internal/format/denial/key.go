package denial

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/clientname"
)

// A log has only the hashes of keys. So a search hashes each form that a limit may have given the client's value.

// searchable matches a value of the request with the functions that formsOf tries.
const searchable = `(request|source|route|jwt|descriptor)(\.\w+)*(\[['"][^'"]*['"]\]|\.anyCase\(['"][^'"]*['"]\))?` +
	`(\.(lowerAscii|upperAscii|trim|network)\([\d, ]*\))*`

var isSearchable = regexp.MustCompile(`^\s*(` + searchable + `|sha256\(` + searchable + `\))\s*$`).MatchString

// hasUnknownParts matches a key with more than the user who searches can know: a password, or the other items of a list.
var hasUnknownParts = regexp.MustCompile(`(?i)sha256\(.*authorization|headers\[.(x-forwarded-for|forwarded|cookie).\]`).MatchString

// IsComputed reports whether the expression of a key changes the client's value in a way that a search cannot repeat.
func IsComputed(expression string) bool {
	return !isSearchable(expression) || hasUnknownParts(expression)
}

// wanted is a part of the key in a Question.
type wanted struct {
	hashes map[string]bool // true if the form has the spelling of the Question
	prefix string          // if the part looks like a hash itself
}

func wantedOf(part string) wanted {
	w := wanted{hashes: map[string]bool{}}
	for _, form := range formsOf(part) {
		trimmed := strings.TrimSpace(form)
		for _, spelling := range []string{strings.ToLower(trimmed), lowerASCII(trimmed), upperASCII(trimmed), trimmed, form} {
			for _, hash := range []string{Hash(spelling), Hash(fmt.Sprintf("%x", sha256.Sum256([]byte(spelling))))} {
				w.hashes[hash] = w.hashes[hash] || spelling == form
			}
		}
	}
	digits := part[strings.IndexByte(part, '#')+1:] // a search changes nothing, so it also takes a hash that was copied in part
	if hash, ok := clientname.Parse(part); ok {
		w.prefix = hash.InLog().String()
	} else if len(digits) >= 8 && strings.Trim(digits, "0123456789abcdef") == "" {
		w.prefix = "#" + digits
	} else if part == Empty {
		w.prefix = Empty
	}
	return w
}

// isHostAndPort does not match a key such as user:42.
var isHostAndPort = regexp.MustCompile(`[.\]].*:\d+$`).MatchString

var asciiLetters = regexp.MustCompile(`[A-Za-z]+`)

func lowerASCII(text string) string { return asciiLetters.ReplaceAllStringFunc(text, strings.ToLower) }

func upperASCII(text string) string { return asciiLetters.ReplaceAllStringFunc(text, strings.ToUpper) }

// matches reports whether a hash is that of the part in any spelling.
func (w wanted) matches(hash string) bool {
	_, ok := w.hashes[hash]
	return ok || w.matchesExactly(hash)
}

func (w wanted) matchesExactly(hash string) bool {
	return w.hashes[hash] || w.prefix != "" && strings.HasPrefix(hash, w.prefix)
}

// schemes are the usual words before a token in the header Authorization.
var schemes = []string{"Bearer", "bearer", "Basic", "Token", "token", "ApiKey", "Api-Key", "Key"}

// WithSchemes returns a token, and then the usual values of the header Authorization that have it.
func WithSchemes(token string) []string {
	forms := []string{token}
	for _, scheme := range schemes {
		forms = append(forms, scheme+" "+token)
	}
	return forms
}

// formsOf returns the keys that a limit may make of a value. A token has a scheme in its header, an enforcer decodes the parts
// of a URL and drops a port, and an address is in networks.
func formsOf(part string) []string {
	forms := WithSchemes(part)
	for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
		if decoded, err := unescape(part); err == nil {
			forms = append(forms, decoded)
		}
	}
	if host, _, err := net.SplitHostPort(part); err == nil && isHostAndPort(part) {
		part = host
		forms = append(forms, host)
	}
	if address, err := netip.ParseAddr(part); err == nil {
		address = address.Unmap().WithZone("")
		forms = append(forms, address.String())
		for bits := 1; bits <= address.BitLen(); bits++ {
			forms = append(forms, netip.PrefixFrom(address, bits).Masked().String())
		}
	}
	return forms
}
