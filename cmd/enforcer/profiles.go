package main

import (
	"net/http"
	"net/http/pprof"
)

// profiles returns the handler for --profiling. It is here and not in package enforcer, because importing net/http/pprof
// would add routes to the default mux of every program that embeds an enforcer.
//
// It omits pprof.Cmdline, because the command line may have the password of a database.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
