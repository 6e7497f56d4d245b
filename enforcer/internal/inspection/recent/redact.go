package recent

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/netip"
	"regexp"
	"strings"
	"unicode/utf8"
)

// The rule for what operators see: values are hashed unless they are known to describe a
// request and not its client. A hash is "#" and the first 8 hexadecimal digits of the
// SHA-256 of the value:
//
//	printf %s alice | sha256sum | cut -c1-8
//
// So operators can tell two clients apart and find a client they know. A random key can't be
// found from its hash. Guessable values can, such as phone numbers, so only the user name is
// hashed of an "Authorization: Basic" field. The addresses of private networks are those of
// proxies, and appear in full.
const hashDigits = 8

const (
	maxPlain    = 64  // bytes of a value in clear text
	maxPath     = 200 // bytes of a path
	maxShort    = 10  // bytes of a part of a path that is shown even if it isn't made of words
	maxDigits   = 8   // in a longer part; numbers of phones and cards have more
	maxHops     = 8   // addresses in one value
	maxSegments = 32  // parts of a path
)

// words matches a part of a path that consists of words, versions and numbers.
const word = `(?:[A-Za-z]|(?:[A-Z]?[a-z]{2,})+|v?[0-9]+)`

var words = regexp.MustCompile(`^` + word + `(?:[-_.~]` + word + `)*$`)

// form says how the value of a header or descriptor entry appears.
type form uint8

const (
	asHash form = iota
	asText
	asPath
	asAddresses
)

// forms has the headers and descriptor entries whose values aren't only hashed, in lower
// case.
var forms = map[string]form{
	"accept": asText, "content-length": asText, "content-type": asText, "host": asText, "user-agent": asText,
	"x-forwarded-host": asText, "x-forwarded-method": asText, "x-forwarded-port": asText, "x-forwarded-proto": asText,
	"x-original-host": asText, "x-original-method": asText, ":authority": asText, ":method": asText, "method": asText,
	// Their values are in Envoy's configuration.
	"generic_key": asText, "header_match": asText, "query_match": asText, "source_cluster": asText, "destination_cluster": asText,

	":path": asPath, "path": asPath, "x-forwarded-uri": asPath, "x-original-uri": asPath, "x-original-url": asPath, "x-envoy-original-path": asPath,

	"remote_address": asAddresses, "masked_remote_address": asAddresses, "x-forwarded-for": asAddresses, "x-real-ip": asAddresses, "x-envoy-external-address": asAddresses,
}

// value returns what operators see of the value of a header or descriptor entry.
func value(name, text string) string {
	switch forms[strings.ToLower(name)] {
	case asText:
		return clip(text, maxPlain)
	case asPath:
		return target(text)
	case asAddresses:
		return addresses(text)
	}
	if kind, credentials, ok := strings.Cut(text, " "); ok && strings.EqualFold(kind, "Basic") {
		decoded, err := base64.StdEncoding.DecodeString(credentials)
		user, _, ok := strings.Cut(string(decoded), ":")
		if err != nil || !ok {
			return "Basic"
		}
		return "Basic " + hashed(user)
	}
	return hashed(text)
}

// hashed returns the hash of a value, and "" for an empty one.
func hashed(text string) string {
	if text == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(text))
	return "#" + hex.EncodeToString(sum[:])[:hashDigits]
}

// target returns a path and its query with what looks like a secret hashed.
func target(text string) string {
	before, query, ok := strings.Cut(text, "?")
	out := path(before)
	if ok {
		out += "?" + hashed(query)
	}
	return out
}

// path returns a path in which each part is hashed that isn't short or made of words.
func path(text string) string {
	parts := strings.SplitN(text, "/", maxSegments)
	for i, part := range parts {
		parts[i] = segment(part)
	}
	return clip(strings.Join(parts, "/"), maxPath)
}

// segment returns a part of a path, or its hash if it may be a key, an identifier or an
// email address.
func segment(part string) string {
	short := len(part) <= maxShort && !strings.Contains(part, "@")
	if short || len(part) <= maxPlain && digits(part) <= maxDigits && words.MatchString(part) {
		return clip(part, maxPlain)
	}
	return hashed(part)
}

func digits(text string) (n int) {
	for i := range len(text) {
		if '0' <= text[i] && text[i] <= '9' {
			n++
		}
	}
	return n
}

// addresses returns a list of addresses, each as address does.
func addresses(text string) string {
	parts := strings.SplitN(text, ",", maxHops)
	for i, part := range parts {
		parts[i] = address(strings.TrimSpace(part))
	}
	return strings.Join(parts, ", ")
}

// carrier is the network of pods and nodes in some clouds (RFC 6598).
var carrier = netip.MustParsePrefix("100.64.0.0/10")

// address returns the address of a private network in full, and of any other the network
// and a hash. Envoy's masked addresses end in "/" and a length.
func address(text string) string {
	host, _, _ := strings.Cut(text, "/")
	a, err := netip.ParseAddr(host)
	if err != nil {
		return hashed(text)
	}
	a = a.Unmap().WithZone("")
	if a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || a.IsUnspecified() || carrier.Contains(a) {
		return a.String()
	}
	bits := 48
	if a.Is4() {
		bits = 24
	}
	network, err := a.Prefix(bits)
	if err != nil { // not with these bits
		return hashed(text)
	}
	return network.String() + hashed(text)
}

// clip returns at most most bytes of a text, as a copy in valid UTF-8.
func clip(text string, most int) string {
	if len(text) > most {
		for most > 0 && !utf8.RuneStart(text[most]) {
			most--
		}
		text = text[:most] + "…"
	}
	return strings.Clone(strings.ToValidUTF8(text, "\uFFFD"))
}
