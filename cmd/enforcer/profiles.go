package main

import (
	"net/http"
	"net/http/pprof"
)

// profiles returns the handler for --profiling. It is here and not in package enforcer, because importing net/http/pprof
// would add routes to the default mux of every program that embeds an enforcer.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/cmdline", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the enforcer does not show its command line, which may have the password of a database", http.StatusNotFound)
	})
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
