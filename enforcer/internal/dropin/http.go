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
	mux.HandleFunc("/json", func(w http.ResponseWriter, r *http.Request) {
		caller, _, _ := net.SplitHostPort(r.RemoteAddr) // sidecars forward from other loopback addresses
		if localOnly && caller != "127.0.0.1" && caller != "::1" {
			http.Error(w, "callers need a certificate: ask the gRPC port, or use kubectl port-forward", http.StatusForbidden)
			return
		}
		json.ServeHTTP(w, r)
	})
	return mux
}
