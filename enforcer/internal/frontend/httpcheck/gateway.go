package httpcheck

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// serveRoute answers forward auth for a route of the Gateway API. Path is what follows /v1/route/.
func (h *handler) serveRoute(w http.ResponseWriter, r *http.Request, began time.Time, path string) {
	query := canonical.Query(r.URL.RawQuery)
	route, err := gatewayRoute(path, query.Get("gateway"))
	if also := query.Get("also"); also != "" && err == nil {
		route, err = withGateways(route, also)
	}
	if err != nil {
		jsonhttp.Problem(w, http.StatusBadRequest, err.Error())
		h.observe("invalid", began)
		return
	}
	h.serve(w, r, began, route.Domain(), "", func(r *http.Request, s *scratch) error {
		s.http.Route = &s.route
		s.route = route
		s.req.Counted = beyondForwardAuth
		return h.readAuth(r, s)
	}, writeRoute)
}

// beyondForwardAuth selects the limits that the status of their policy reports as Unsupported. They must deny nothing.
func beyondForwardAuth(q *request.Quota) bool { return q.BeyondForwardAuth }

// writeRoute is writeAuth for a route. An admission has the host, because a hook with trusted hops has removed it from the request.
func writeRoute(w http.ResponseWriter, s *scratch) {
	switch header := w.Header(); {
	case s.ans.Outcome != request.Denied:
		header["X-Forwarded-Host"] = []string{s.headers.host}
		// With Content-Length: 0, Go's HTTP client reuses the connection before it has delivered the answer. If the next call
		// is canceled just then, the admitted one fails too, and Traefik answers it with 499.
		header["Transfer-Encoding"] = []string{"chunked"}
		writeAuth(w, s)
	case quotafields.IsGRPC(s.headers.Get("content-type")): // the proxy would admit a request with the status 200
		code := quotafields.GRPCCode(quotafields.ClientStatus(&s.ans, s.status(&s.ans)))
		header.Set("Content-Type", "application/grpc")
		header.Set("Grpc-Status", strconv.Itoa(int(code)))
		header.Set("Grpc-Message", url.PathEscape(string(quotafields.AppendDenial(nil, &s.ans, quotafields.ClientStatus(&s.ans, s.denial)))))
		w.WriteHeader(s.denial)
	default:
		writeAuth(w, s)
	}
}

// withGateways adds further Gateways to a route. The list has NAMESPACE/NAME, with commas between them.
func withGateways(r request.Route, list string) (request.Route, error) {
	var others []request.Route
	for gateway := range strings.SplitSeq(list, ",") {
		namespace, name, _ := strings.Cut(gateway, "/")
		others = append(others, request.Route{Kind: request.Gateway, Namespace: namespace, Name: name})
		if !isName(namespace) || !isName(name) || len(others) >= request.MaxRoutes {
			return r, fmt.Errorf("also=%.100s: name up to %d further Gateways as NAMESPACE/NAME, with commas between them", list, request.MaxRoutes-1)
		}
	}
	return *request.NewRoute(r, others...), nil
}

// gatewayRoute reads KIND/NAMESPACE/NAME, an optional /RULE, and the Gateway's NAMESPACE/NAME.
func gatewayRoute(path, gateway string) (request.Route, error) {
	r := request.Route{Gateway: gateway}
	kind, path, _ := strings.Cut(path, "/")
	r.Namespace, path, _ = strings.Cut(path, "/")
	r.Name, r.Rule, _ = strings.Cut(path, "/")
	r.Kind = request.RouteKind(kind)
	if r.Kind == "" || !isName(r.Namespace) || !isName(r.Name) || r.Rule != "" && !isName(r.Rule) {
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
