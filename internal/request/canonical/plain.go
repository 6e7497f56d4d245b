package canonical

import (
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/request"
)

// describePlain is Describe for the usual request, which is canonical apart from its ports. It
// reports false for others.
//
// This file has plain loops instead of calls to libraries. Inside Envoy, Go code is rarely in the
// processor's caches, so a call takes longer than a short loop.
func (r *Received) describePlain(h *request.HTTP) (query Query, ok bool) {
	path, query, pathOK := plainTarget(r.Target)
	name, hostOK := plainHost(r.Host)
	if !pathOK || !hostOK || !plainMethod(r.Method) {
		return "", false
	}
	source, ok := plainIPv4(r.Client)
	if !ok {
		source = client(r.Client)
	}
	h.Method = r.Method
	h.Host = name
	h.Source = source
	h.RawPath = path
	h.Path = path
	h.AmbiguousPath = false
	return query, true
}

// plainMethod reports whether a method has no lower case.
func plainMethod(method string) bool {
	for i := range len(method) {
		if method[i] >= 'a' {
			return false
		}
	}
	return true
}

// plainTarget splits a target without a fragment, whose path needs no change and has only one reading.
func plainTarget(target string) (path string, query Query, ok bool) {
	if target == "" || target[0] != '/' {
		return "", "", false
	}
	path = target
	for i := 1; i < len(target); i++ {
		switch c := target[i]; {
		case c == '#':
			return "", "", false
		case i > len(path): // in the query
		case c == '?':
			path = target[:i]
			query = Query(target[i+1:])
		case c == '%', c == ';', c == '\\', c == '\n', c >= utf8.RuneSelf, target[i-1] == '/' && (c == '/' || c == '.'):
			return "", "", false
		}
	}
	return path, query, true
}

// plainHost removes the port from a host that needs no other change.
func plainHost(authority string) (name string, ok bool) {
	name = authority
	for i := range len(authority) {
		switch c := authority[i]; {
		case c == ':' && i < len(name):
			name = authority[:i]
		case c == ':', c == '[', 'A' <= c && c <= 'Z', c >= utf8.RuneSelf:
			return "", false
		}
	}
	return name, name == "" || name[len(name)-1] != '.'
}

// plainIPv4 removes the port from an IPv4 address.
func plainIPv4(text string) (address string, ok bool) {
	address = text
	dots := 0
	digits := 0
	octet := 0
	for i := range len(text) {
		c := text[i]
		digit := '0' <= c && c <= '9'
		inPort := i > len(address)
		switch {
		case inPort && digit:
		case inPort:
			return "", false
		case digit && (digits == 0 || octet > 0) && 10*octet+int(c-'0') <= 255: // no leading zero
			digits++
			octet = 10*octet + int(c-'0')
		case c == '.' && digits > 0:
			dots++
			digits = 0
			octet = 0
		case c == ':':
			address = text[:i]
		default:
			return "", false
		}
	}
	return address, dots == 3 && digits > 0
}
