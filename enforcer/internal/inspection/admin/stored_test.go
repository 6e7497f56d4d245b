package admin_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

func TestStoredCounts(t *testing.T) {
	ready := func() error { return nil }
	waiting := func() error { return errors.New("no policy document yet") }
	counts := slices.Values([]*inspect.Stored{{Node: "a", Counter: "1f"}, {Node: "a", Counter: "2f"}})
	for name, c := range map[string]struct {
		options admin.Options
		code    int
		kind    string
		lines   int
		want    string
	}{
		"two counts":         {admin.Options{Ready: ready, Stored: counts}, 200, "application/x-ndjson", 2, `"counter":"2f"`},
		"none":               {admin.Options{Ready: ready, Stored: slices.Values([]*inspect.Stored{})}, 200, "application/x-ndjson", 0, ""},
		"no storage":         {admin.Options{Ready: ready}, 404, "application/problem+json", 1, "start it with --storage FOLDER"},
		"before it is ready": {admin.Options{Ready: waiting, Stored: counts}, 503, "application/problem+json", 1, "no policy document yet"},
	} {
		t.Run(name, func(t *testing.T) {
			c.options.Registry = prometheus.NewRegistry()
			c.options.Inspect = &inspector{}
			w := get(admin.New(c.options), "/v1/stored")
			body := w.Body.String()
			if w.Code != c.code || w.Header().Get("Content-Type") != c.kind || strings.Count(body, "\n") != c.lines || !strings.Contains(body, c.want) {
				t.Errorf("%d %s %q, want %d %s, %d lines and %q", w.Code, w.Header().Get("Content-Type"), body, c.code, c.kind, c.lines, c.want)
			}
		})
	}
}
