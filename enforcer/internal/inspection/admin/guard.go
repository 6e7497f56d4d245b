package admin

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// Guard decides who may use the routes that need a permission.
type Guard interface {
	// Admit returns the caller of a request. If it refuses the request, it writes the answer and
	// returns false. Namespaced reports whether the route can limit its answer and its effect to one namespace.
	Admit(w http.ResponseWriter, r *http.Request, namespaced bool) (Caller, bool)
}

// Caller is who sent a request. The zero value is an unknown caller that may see everything.
type Caller struct {
	// User is the verified name. Credential identifies its token in the API server's audit log.
	User, Credential string

	// Namespace is the only namespace that the caller may see or change, or "" for all.
	Namespace string
}

type callerKey struct{}

func callerOf(r *http.Request) Caller {
	c, _ := r.Context().Value(callerKey{}).(Caller)
	return c
}

// guarded puts a Guard before the routes of mux. A route that is not listed here needs a permission
// for all namespaces.
func guarded(g Guard, mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, route := mux.Handler(r)
		open := false
		namespaced := false
		asked := r
		switch route {
		case "GET /healthz", "GET /readyz", "GET /{$}", "GET /console/":
			open = true
		case "GET /metrics":
			// It needs the permission for the state. One for /metrics would also apply to the API server's own.
			open = !throughAPIServer(r)
			asked = r.WithContext(r.Context())
			asked.URL = &url.URL{Path: "/v1/state"}
			asked.Host = "localhost" // metrics are for any host
		case profilesRoute:
			// It needs the permission for resets in all namespaces, for the same reason.
			asked = r.WithContext(r.Context())
			asked.Method = http.MethodPut
			asked.URL = &url.URL{Path: "/v1/keys"}
		case "GET /v1/state", "GET /v1/requests", "GET /v1/shares", "POST /v1/explain", "POST /v1/try", "POST /v1/keys", "PUT /v1/keys":
			namespaced = true
		default:
			open = !strings.Contains(route, " ") // routes without a method only answer 404 or 405
		}
		if !open {
			caller, ok := g.Admit(w, asked, namespaced)
			if !ok {
				return
			}
			r = r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
		}
		mux.ServeHTTP(w, r)
	})
}

// throughAPIServer reports whether a request may come from the API server's proxy. All teams reach a
// protected admin port that way, whatever the NetworkPolicy says about their pods. The proxy sets
// X-Forwarded-Uri, except in requests that ask to upgrade the connection.
func throughAPIServer(r *http.Request) bool {
	connection := strings.ToLower(strings.Join(r.Header.Values("Connection"), ","))
	return r.Header.Get("X-Forwarded-Uri") != "" || strings.Contains(connection, "upgrade")
}
