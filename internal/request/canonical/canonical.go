// Package canonical gives a request the one description that limits read, however a proxy
// or an application spells it.
package canonical

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/request"
)

// Received is a request as a front end received it. An empty field is unknown.
type Received struct {
	Method string
	Host   string // with or without a port; empty takes that of a Target with one
	Target string // a path or a URL, with or without a query
	Client string // an IP address, with or without a port
}

// Describe sets the fields of h that Received has, and returns the raw query of the target.
// A malformed escape in the path is an error. The path then contains it as plain text, for
// front ends that also accept decoded paths.
func (r *Received) Describe(h *request.HTTP) (query Query, err error) {
	if query, ok := r.describePlain(h); ok {
		return query, nil
	}
	return r.describeAny(h)
}

// describeAny is Describe for all spellings.
func (r *Received) describeAny(h *request.HTTP) (query Query, err error) {
	_, path, rest := split(r.Target)
	if r.Target != "" {
		path = cmp.Or(path, "/")
	}
	h.Method = strings.ToUpper(r.Method)
	h.Host = host(r.Authority())
	h.Source = client(r.Client)
	h.RawPath = path
	h.Path, err = Path(path)
	h.AmbiguousPath = isAmbiguous(path) || !utf8.ValidString(h.Path)
	return Query(rest), err
}

// Authority returns the host and port as received.
func (r *Received) Authority() string {
	if r.Host != "" {
		return r.Host
	}
	authority, _, _ := split(r.Target)
	return authority
}

// split returns the parts of a request target. A fragment ends the path. It stays in the query, where some servers read it.
func split(target string) (authority, path, query string) {
	path, query, _ = strings.Cut(target, "?")
	path, _, inFragment := strings.Cut(path, "#")
	if inFragment && query != "" {
		query = "#&" + query
	}
	if strings.HasPrefix(path, "/") {
		return "", path, query
	}
	scheme, rest, ok := strings.Cut(path, "://")
	if !ok || strings.Contains(scheme, "/") {
		return "", path, query
	}
	authority = rest
	path = ""
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		authority, path = rest[:i], rest[i:]
	}
	return authority[strings.LastIndexByte(authority, '@')+1:], path, query
}

// HasNoBody reports whether a tool may assume that a request has neither a body nor messages, because it only fetches something.
func HasNoBody(h *request.HTTP) bool {
	fetches := h.Method == "GET" || h.Method == "HEAD" || h.Method == "OPTIONS"
	return fetches && request.Find(h.Headers, "upgrade") == ""
}
