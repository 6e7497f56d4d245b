package dropin_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestLogsAndTracesGetNamesWithoutSecrets(t *testing.T) {
	config, _, err := ratelimit.Parse([]byte(`
domain: web
descriptors:
- {key: token, rate_limit: &rate {unit: hour, requests_per_unit: 9}}
- {key: token, value: secret, rate_limit: *rate, descriptors: [{key: PATH, value: /login, rate_limit: *rate}]}
- {key: token, value: named, rate_limit: {name: acme, unit: hour, requests_per_unit: 9}}
- {key: token, value: "test-*", rate_limit: *rate}
- {key: generic_key, value: slow, rate_limit: *rate}
- {key: route, value: route, rate_limit: *rate}`))
	if err != nil {
		t.Fatal(err)
	}
	tree, err := ratelimit.Build([]ratelimit.Config{config})
	if err != nil {
		t.Fatal(err)
	}
	var names []string // of the deciding rule, and of all that applied
	s := newService(t, new(limit.Instant), dropin.Options{Explain: func(_ *request.Request, ans *request.Answer, _ call.Timing) {
		names = []string{ans.Verdict.Quota.Limit}
		for _, v := range ans.Applied {
			names = append(names, v.Quota.Limit)
		}
	}})
	if _, err := s.SetTree(tree); err != nil {
		t.Fatal(err)
	}
	hashed := "token_" + denial.Hash("secret")
	for descriptors, want := range map[string]string{
		"token=other":                        "token token",
		"unknown route token=secret,cost=10": hashed + " route " + hashed,
		"token=secret,PATH=/login":           hashed + ".PATH_/login " + hashed + ".PATH_/login",
		"token=secret,limit=5":               "override override",
		"token=named":                        "acme acme",
		"token=test-1":                       "token_test-* token_test-*",
		"generic_key=slow":                   "generic_key_slow generic_key_slow",
	} {
		if _, err := s.ShouldRateLimit(t.Context(), callOf(descriptors)); err != nil || strings.Join(names, " ") != want {
			t.Errorf("%s: the names are %q, want %q; error %v", descriptors, names, want, err)
		}
	}
}
