package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestProfilesOmitTheCommandLine(t *testing.T) {
	f, err := parse([]string{"--profiling"}, func(string) (string, bool) { return "", false }, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]int{"": http.StatusOK, "heap": http.StatusOK, "symbol": http.StatusOK, "cmdline": http.StatusNotFound} {
		w := httptest.NewRecorder()
		f.options.Profiles.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/debug/pprof/"+name, nil))
		if w.Code != want {
			t.Errorf("/debug/pprof/%s: status %d, want %d", name, w.Code, want)
		}
	}
}
