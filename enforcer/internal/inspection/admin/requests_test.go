package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

func TestLatestRequests(t *testing.T) {
	h := admin.New(admin.Options{Registry: prometheus.NewRegistry(), Inspect: &inspector{}, Requests: func(domain string, limit int) *inspect.Requests {
		return &inspect.Requests{Node: fmt.Sprintf("%d of %q", limit, domain)}
	}})
	for path, want := range map[string]struct {
		code int
		body string
	}{
		"/v1/requests":                      {200, `"node":"100 of \"\""`},
		"/v1/requests?domain=a%26b&limit=5": {200, `"node":"5 of \"a\u0026b\""`},
		"/v1/requests?limit=0":              {400, `limit=\"0\": write a number above 0`},
		"/v1/requests?limit=many":           {400, `limit=\"many\": write a number above 0`},
	} {
		if w := get(h, path); w.Code != want.code || !strings.Contains(w.Body.String(), want.body) {
			t.Errorf("GET %s: %d %s, want %d and %s", path, w.Code, w.Body, want.code, want.body)
		}
	}
}
