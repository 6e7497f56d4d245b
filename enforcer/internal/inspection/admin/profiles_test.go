package admin_test

import (
	"net/http"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
)

// permission is a Guard whose callers may use one route.
type permission string

func (p permission) Admit(w http.ResponseWriter, r *http.Request, namespaced bool) (admin.Caller, bool) {
	ok := namespaced || r.Method+" "+r.URL.Path == string(p)
	if !ok {
		w.WriteHeader(http.StatusForbidden)
	}
	return admin.Caller{}, ok
}

func TestProfilesNeedThePermissionOfAReset(t *testing.T) {
	proxied := []string{"X-Forwarded-Uri", "/api/v1/namespaces/sluice-system/pods/a/proxy/debug/pprof/heap"}
	for name, c := range map[string]struct {
		off    bool
		guard  admin.Guard
		header []string
		want   int
	}{
		"off by default":                      {off: true, want: http.StatusNotFound},
		"an open pool":                        {want: http.StatusOK},
		"an open pool through the API server": {header: proxied, want: http.StatusForbidden},
		"a resetter":                          {guard: permission("PUT /v1/keys"), want: http.StatusOK},
		"a resetter through the API server":   {guard: permission("PUT /v1/keys"), header: proxied, want: http.StatusOK},
		"an observer":                         {guard: permission("GET /v1/state"), want: http.StatusForbidden},
		"a profiler of the API server":        {guard: permission("GET /debug/pprof/heap"), want: http.StatusForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			o := twoTeams(c.guard)
			if !c.off {
				o.Profiles = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
			}
			if got := serve(admin.New(o), "GET /debug/pprof/heap", "", c.header...); got.Code != c.want {
				t.Errorf("status %d, want %d: %s", got.Code, c.want, got.Body)
			}
		})
	}
}
