package canonical

import (
	"slices"
	"strings"
)

// Servers disagree about three characters of a path. Each way to read them is a reading:
//
//	semicolon  Tomcat removes ;parameters from each segment, and Fastify 4 ends the path at the first one.
//	           Both do so before they decode escapes and resolve dot segments.
//	backslash  Sinatra and some others read it as a slash.
//	newline    Starlette up to 1.11.0 ignores a final one. To most routers any other is an ordinary character, but in a
//	           pattern, the dot does not match it. So a reading keeps it as %0A.
//
// A proxy and a server, or a server and a framework, may each do one of these. So the readings combine.

// isAmbiguous reports whether a raw path has a character about which servers disagree.
func isAmbiguous(raw string) bool {
	for i := range len(raw) {
		switch raw[i] {
		case ';', '\\', '\n':
			return true
		case '%':
			if digits := raw[i+1 : min(i+3, len(raw))]; strings.EqualFold(digits, "5C") || strings.EqualFold(digits, "0A") {
				return true
			}
		}
	}
	return false
}

// OtherPaths returns the readings of a raw path that differ from the result of Path, and from each other. There are at most 17.
// Their order is fixed, because the first one that a limit selects gives the key.
func OtherPaths(raw string) []string {
	var all []string
	add := func(p string) {
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	beforeSemicolon, _, _ := strings.Cut(raw, ";")
	for _, encoded := range slices.Compact([]string{raw, withoutParameters(raw), beforeSemicolon}) {
		decoded, _ := unescape(encoded) // a malformed escape stays as text
		for _, text := range slices.Compact([]string{decoded, strings.ReplaceAll(decoded, `\`, "/")}) {
			p := resolveDecoded(text)
			add(p)
			add(strings.ReplaceAll(strings.TrimSuffix(p, "\n"), "\n", "%0A"))
			add(strings.ReplaceAll(p, "\n", "%0A"))
		}
	}
	return all[1:]
}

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
