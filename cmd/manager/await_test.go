package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestTheManagerWaitsForTheCRDs checks what probes see while the CRDs are missing, and that the port
// is free for the manager afterwards.
func TestTheManagerWaitsForTheCRDs(t *testing.T) {
	var applied atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !applied.Load() || r.URL.Path != "/apis/sluice.dev/v1alpha1" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "sluice.dev/v1alpha1", "resources": [
			{"name": "enforcerpools", "kind": "EnforcerPool", "verbs": ["create"]},
			{"name": "ratelimitpolicies", "kind": "RateLimitPolicy", "verbs": ["create"]}]}`)
	}))
	defer api.Close()
	ports := loopback.OfProcess()
	address, err := ports.Free(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	done := make(chan error, 1)
	go func() {
		done <- awaitKinds(t.Context(), &rest.Config{Host: api.URL}, address, slog.New(slog.NewTextHandler(&log, nil)))
	}()

	const reason = "the API server has no kind EnforcerPool and RateLimitPolicy of sluice.dev/v1alpha1: apply config/crd"
	wait.For(t, "the probe", func() error { return probe(address, "/readyz", http.StatusServiceUnavailable, reason) })
	if err := probe(address, "/healthz", http.StatusOK, "ok"); err != nil {
		t.Error(err)
	}
	applied.Store(true)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if err := probe(address, "/readyz", 0, ""); err == nil {
		t.Errorf("%s is still in use, and the manager needs it", address)
	}
	if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, reason) {
		t.Errorf("the log is\n%swant one line with the reason, and one at the end", got)
	}
}

// probe returns an error unless a path answers with a status and a text.
func probe(address, path string, status int, text string) error {
	resp, err := http.Get("http://" + address + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != status || !strings.Contains(string(body), text)) {
		err = errors.New(path + " answers " + resp.Status + ": " + string(body))
	}
	return err
}
