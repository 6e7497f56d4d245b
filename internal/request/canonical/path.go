package canonical

import (
	"net/url"
	"path"
	"strconv"
	"strings"
)

// Path returns the path that servers look up for a raw one. Like nginx it decodes escapes
// once, then merges slashes and resolves dot segments, and it keeps a trailing slash. No
// path leaves the root. A malformed escape is an error, and plain text in the result.
func Path(raw string) (string, error) {
	decoded, err := unescape(raw)
	return resolveDecoded(decoded), err
}

// resolveDecoded is resolve for any text.
func resolveDecoded(decoded string) string {
	if decoded == "" {
		return ""
	}
	if decoded[0] != '/' { // not from a request line, so the application named it
		return resolve("/" + decoded)[1:]
	}
	return resolve(decoded)
}

// resolve merges the slashes of a path that begins with one, and resolves its dot segments.
func resolve(p string) string {
	clean := path.Clean(p)
	folder := strings.HasSuffix(p, "/") || strings.HasSuffix(p, "/.") || strings.HasSuffix(p, "/..")
	switch {
	case !folder || clean == "/":
		return clean
	case len(p) == len(clean)+1 && p[:len(clean)] == clean: // spares an allocation
		return p
	}
	return clean + "/"
}

// unescape decodes the percent-encoded bytes of a path. The error names the first malformed
// escape.
func unescape(raw string) (string, error) {
	first := strings.IndexByte(raw, '%')
	if first < 0 {
		return raw, nil
	}
	var err error
	out := append(make([]byte, 0, len(raw)), raw[:first]...)
	for i := first; i < len(raw); i++ {
		if raw[i] != '%' {
			out = append(out, raw[i])
			continue
		}
		digits := raw[i+1 : min(i+3, len(raw))]
		value, bad := strconv.ParseUint(digits, 16, 8)
		if bad != nil || len(digits) < 2 {
			if err == nil {
				err = url.EscapeError("%" + digits)
			}
			out = append(out, '%')
			continue
		}
		out = append(out, byte(value))
		i += 2
	}
	return string(out), err
}
