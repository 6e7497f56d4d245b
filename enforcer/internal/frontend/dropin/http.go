package dropin

import (
	"fmt"
	"net"
	"net/http"
)

// Handler returns the routes of envoyproxy/ratelimit's HTTP port: /healthcheck, which calls ready, and /json.
// That port has no TLS. So if callers need a certificate, set localOnly: then only the pod itself and
// kubectl port-forward may use /json.
func Handler(json http.Handler, ready func() error, localOnly bool) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthcheck", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "OK")
	})
	mux.Handle("/json", restrict(json, localOnly))
	return mux
}

// DebugHandler returns the routes of envoyproxy/ratelimit's debug port, which some Deployments probe.
// /rlconfig lists the rules, and localOnly restricts it like /json. Any other path gets an index.
func (s *Service) DebugHandler(localOnly bool) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "/rlconfig: the rules in force") })
	mux.Handle("/rlconfig", restrict(http.HandlerFunc(s.listRules), localOnly))
	return mux
}

func (s *Service) listRules(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	for _, r := range s.rules.Load().all {
		name := r.Domain
		for _, n := range r.Path {
			name += "." + n.Name()
		}
		fmt.Fprintf(w, "%s: unit=%s requests_per_unit=%d, shadow_mode: %t, quota_mode: %t\n", name, r.current.GetUnit(), r.RequestsPerUnit, r.Shadow, r.Quota)
	}
}

func restrict(next http.Handler, localOnly bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, _, _ := net.SplitHostPort(r.RemoteAddr) // sidecars forward from other loopback addresses
		if localOnly && caller != "127.0.0.1" && caller != "::1" {
			http.Error(w, "callers need a certificate: ask the gRPC port, or use kubectl port-forward", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
