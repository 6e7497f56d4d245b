package httpcheck

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/enforcer/jsonhttp"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/internal/canonical"
)

// serveRoute answers forward auth for a route of the Gateway API. Path is what follows /v1/route/.
func (h *handler) serveRoute(w http.ResponseWriter, r *http.Request, began time.Time, path string) {
	route, err := gatewayRoute(path, canonical.Query(r.URL.RawQuery).Get("gateway"))
	if err != nil {
		jsonhttp.Problem(w, http.StatusBadRequest, err.Error())
		h.observe("invalid", began)
		return
	}
	h.serve(w, r, began, route.Domain(), "", func(r *http.Request, s *scratch) error {
		s.route, s.http.Route = route, &s.route
		return h.readAuth(r, s)
	}, writeAuth)
}

// gatewayRoute reads KIND/NAMESPACE/NAME, an optional /RULE, and the Gateway's NAMESPACE/NAME.
func gatewayRoute(path, gateway string) (request.Route, error) {
	r := request.Route{Gateway: gateway}
	kind, path, _ := strings.Cut(path, "/")
	r.Namespace, path, _ = strings.Cut(path, "/")
	r.Name, r.Rule, _ = strings.Cut(path, "/")
	if r.Kind = request.RouteKind(kind); r.Kind == "" || !isName(r.Namespace) || !isName(r.Name) || r.Rule != "" && !isName(r.Rule) {
		return r, errors.New("the path names no route: call /v1/route/httproute/NAMESPACE/NAME, or the same with grpcroute, in lower case")
	}
	if namespace, name, _ := strings.Cut(gateway, "/"); !isName(namespace) || !isName(name) {
		return r, fmt.Errorf("gateway=%.100s: name the route's Gateway with ?gateway=NAMESPACE/NAME", gateway)
	}
	return r, nil
}

// isName reports whether a text has the length and the characters of a name in Kubernetes.
func isName(text string) bool {
	const maxName = 253
	return text != "" && len(text) <= maxName && !strings.ContainsFunc(text, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.'
	})
}
