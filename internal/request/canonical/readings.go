package canonical

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Servers disagree about some parts of a path. Each way to read them is a reading:
//
//	semicolon  Tomcat removes ;parameters from each segment, and Fastify 4 ends the path at the first one.
//	           Both do so before they decode escapes and resolve dot segments.
//	//u@host/  Express and Koa may take it for an authority. Express looks again after the prefix of each router.
//	//host/    At the beginning of a path, the URL parsers of Node and PHP take it for a host.
//	escapes    Jetty 9 decodes %uXXXX, and takes some punctuation for hex digits. Bottle drops bytes that are not UTF-8.
//	backslash  Sinatra and some others read it as a slash.
//	..         nginx first decodes %2F and merges slashes. Jetty only decodes, and the URL parser of Hono does neither.
//	           Express does not resolve it at all.
//	newline    Starlette up to 1.11.0 ignores a final one. To most routers any other is an ordinary character, but in a
//	           pattern, the dot does not match it. So a reading keeps it as %0A.
//
// A proxy and a server, or a server and a framework, may each do one of these. So the readings of different rows combine.

// isAmbiguous reports whether a raw path may have a part about which servers disagree. It does not look for invalid UTF-8.
func isAmbiguous(raw string) bool {
	for i := range len(raw) {
		switch rest := raw[i+1:]; raw[i] {
		case ';', '\\', '\n':
			return true
		case '.':
			beginsSegment := i == 0 || raw[i-1] == '/'
			if beginsSegment && strings.HasPrefix(rest, ".") {
				return true
			}
		case '%':
			begins := func(e string) bool { return len(rest) >= len(e) && strings.EqualFold(rest[:len(e)], e) }
			if slices.ContainsFunc(ambiguousEscapes[:], begins) || strings.ContainsAny(rest[:min(2, len(rest))], falseDigits) {
				return true
			}
		}
	}
	return withoutAuthorities(raw) != raw || withoutHost(raw) != raw
}

// ambiguousEscapes lack their percent sign.
var ambiguousEscapes = [...]string{"5C", "0A", "2E", "2F.", "u"}

// OtherPaths returns the readings of a raw path that differ from the result of Path, and from each other. Their order is
// fixed, because the first one that a limit selects gives the key.
func OtherPaths(raw string) []string {
	var all []string
	add := func(p string) {
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	beforeSemicolon, _, _ := strings.Cut(raw, ";")
	for _, encoded := range distinct(
		raw, withoutParameters(raw), beforeSemicolon, withoutAuthorities(raw), withoutParameters(withHexDigits(raw)),
		withoutHost(raw), withoutHostByWebRules(raw),
	) {
		for _, p := range resolutions(encoded) {
			add(p)
			add(strings.ReplaceAll(strings.TrimSuffix(p, "\n"), "\n", "%0A"))
			add(strings.ReplaceAll(p, "\n", "%0A"))
		}
	}
	return all[1:]
}

// resolutions returns the readings of the escapes, backslashes and dot segments of a path. That of Path is first.
func resolutions(encoded string) (all []string) {
	for _, text := range decodings(encoded) {
		all = append(all, resolveDecoded(text))
		if climbs(text) {
			all = append(all, mergeSlashes(removeDots(text)), mergeSlashes(text))
		}
	}
	for _, text := range distinct(encoded, slashed(encoded)) {
		if dotted := escapedDots.Replace(text); climbs(dotted) {
			for _, decoded := range decodings(removeDots(dotted)) {
				all = append(all, mergeSlashes(decoded))
			}
		}
	}
	return all
}

// climbs reports whether a path has the segment "..".
func climbs(p string) bool { return strings.Contains("/"+p+"/", "/../") }

var escapedDots = strings.NewReplacer("%2e", ".", "%2E", ".")

// decodings returns the readings of the escapes and backslashes of a path. A malformed escape stays as text.
func decodings(encoded string) (all []string) {
	usual, _ := unescape(encoded)
	wide, _ := unescape(withoutWideEscapes(encoded))
	for _, text := range distinct(usual, wide, strings.ToValidUTF8(usual, "")) {
		all = append(all, distinct(text, slashed(text))...)
	}
	return all
}

func distinct(texts ...string) (all []string) {
	for _, text := range texts {
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}

func slashed(text string) string { return strings.ReplaceAll(text, `\`, "/") }

// withoutParameters removes from each segment its first semicolon and the rest.
func withoutParameters(raw string) string {
	var out strings.Builder
	out.Grow(len(raw))
	for {
		before, parameters, found := strings.Cut(raw, ";")
		out.WriteString(before)
		end := strings.IndexByte(parameters, '/')
		if !found || end < 0 {
			return out.String()
		}
		raw = parameters[end:]
	}
}

// withoutAuthorities removes each //USER@HOST and \USER@HOST. Node's url.parse does so at the beginning of a path, where a
// router has removed its prefix and added a slash.
func withoutAuthorities(raw string) string {
	if !strings.Contains(raw, "@") {
		return raw
	}
	text := slashed(raw)
	var kept []string
	found := false
	start := 0 // of the segment
	for segment := range strings.SplitSeq(text, "/") {
		mayBeAuthority := strings.HasSuffix(text[:start], "//") || strings.HasSuffix(raw[:start], `\`)
		if mayBeAuthority && strings.Contains(segment, "@") {
			found = true
		} else {
			kept = append(kept, segment)
		}
		start += len(segment) + 1
	}
	if !found {
		return raw
	}
	return strings.Join(kept, "/")
}

// withoutHost removes the first segment of a path that begins with several slashes.
func withoutHost(raw string) string {
	if !strings.HasPrefix(raw, "//") {
		return raw
	}
	_, rest, _ := strings.Cut(strings.TrimLeft(raw, "/"), "/")
	return "/" + rest
}

// withoutHostByWebRules is withoutHost for a parser that follows the URL Standard, to which a backslash is a slash.
func withoutHostByWebRules(raw string) string {
	if text := slashed(raw); strings.HasPrefix(text, "//") {
		return withoutHost(text)
	}
	return raw
}

// Jetty 9 reads each of falseDigits as the hex digit at the same position of trueDigits.
const (
	falseDigits = "@`:;<=>"
	trueDigits  = "99abcde"
)

// withHexDigits replaces the falseDigits in each %XX and %uXXXX.
func withHexDigits(raw string) string {
	out := []byte(raw)
	expected := 0 // digits that the current escape still lacks
	for i, c := range out {
		switch {
		case c == '%':
			expected = 2
		case expected > 0 && c == 'u' && out[i-1] == '%':
			expected = 4
		case expected > 0:
			expected--
			if at := strings.IndexByte(falseDigits, c); at >= 0 {
				out[i] = trueDigits[at]
			}
		}
	}
	return string(out)
}

// withoutWideEscapes replaces each %uXXXX by the usual escapes of its character.
func withoutWideEscapes(raw string) string {
	const length = len("%u0000")
	var out strings.Builder
	for i := 0; i < len(raw); i++ {
		if raw[i] == '%' && i+length <= len(raw) && strings.EqualFold(raw[i+1:i+2], "u") {
			if code, err := strconv.ParseUint(raw[i+2:i+length], 16, 16); err == nil {
				out.WriteString(url.PathEscape(string(rune(code))))
				i += length - 1
				continue
			}
		}
		out.WriteByte(raw[i])
	}
	return out.String()
}

// removeDots resolves the dot segments of a path as RFC 3986 does, so an empty segment counts like any other.
func removeDots(p string) string {
	segments := strings.Split(p, "/")
	kept := segments[:1] // empty if the path begins with a slash
	for i, segment := range segments[1:] {
		if segment != "." && segment != ".." {
			kept = append(kept, segment)
			continue
		}
		if segment == ".." && len(kept) > 1 {
			kept = kept[:len(kept)-1]
		}
		if i == len(segments)-2 { // the result is a folder
			kept = append(kept, "")
		}
	}
	return strings.Join(kept, "/")
}

func mergeSlashes(p string) string {
	for strings.Contains(p, "//") {
		p = strings.ReplaceAll(p, "//", "/")
	}
	return p
}
