package httpcheck

import (
	"net/url"
	"strings"
)

// endpoint is the kind of a call.
type endpoint int

const (
	none endpoint = iota
	check
	auth
	reserve
	balance
	routeAuth // forward auth for a route of the Gateway API
)

// callPaths are the paths that a domain follows.
var callPaths = [...]struct {
	prefix   string
	endpoint endpoint
}{{"/v1/auth/", auth}, {"/v1/check/", check}, {"/v1/reserve/", reserve}, {"/v1/balance/", balance}}

// route returns the endpoint, the domain, and the path after the domain. It reads the URL as
// sent, because %2F can be a part of a domain, and //login differs from /login. http.ServeMux
// would answer such paths with a redirect. For routeAuth, the path names the route, see gatewayRoute.
func route(u *url.URL) (e endpoint, domain, path string) {
	sent := u.RawPath
	if sent == "" {
		sent = u.EscapedPath()
	}
	if rest, ok := strings.CutPrefix(sent, "/v1/route/"); ok {
		return routeAuth, "", rest
	}
	rest := ""
	for _, p := range callPaths {
		if after, ok := strings.CutPrefix(sent, p.prefix); ok {
			rest = after
			e = p.endpoint
			break
		}
	}
	if e == none {
		return none, "", ""
	}
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		rest, path = rest[:i], rest[i:]
	}
	domain, err := url.PathUnescape(rest)
	if err != nil || domain == "" || e != auth && path != "" {
		return none, "", ""
	}
	return e, domain, path
}
