package frontends_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/source/files"
)

type frontEnds = []*capability.FrontEnd

var (
	// A sample that names no front end must work behind the simplest proxy.
	anyProxy = frontEnds{capability.ForwardAuth}

	anyGateway       = frontEnds{capability.EnvoyGateway, capability.Istio, capability.TraefikGateway}
	gatewayWithEnvoy = frontEnds{capability.EnvoyGateway, capability.Istio}

	application        = frontEnds{capability.HTTPAPI}
	envoyOrApplication = frontEnds{capability.RateLimitProtocol, capability.HTTPAPI}
)

// named has the front ends that the comment or the page of each policy without targetRefs names.
var named = map[string]frontEnds{
	"samples/budget.yaml":      envoyOrApplication,
	"samples/calendar.yaml":    anyProxy,
	"samples/capacity.yaml":    anyProxy,
	"samples/envoy.yaml":       {capability.RateLimitProtocol},
	"samples/exact.yaml":       anyProxy,
	"samples/fair-share.yaml":  anyProxy,
	"samples/first-burst.yaml": anyProxy,
	"samples/global.yaml":      anyProxy,
	"samples/in-flight.yaml":   envoyOrApplication,
	"samples/local.yaml":       anyProxy,
	"samples/overrides.yaml":   anyProxy,
	"samples/per-client.yaml":  anyProxy,
	"samples/per-route.yaml":   anyProxy,
	"samples/small.yaml":       anyProxy,
	"samples/shadow.yaml":      anyProxy,
	"samples/sliding.yaml":     anyProxy,

	"cookbook/certificates.yaml":         application,
	"cookbook/consecutive-failures.yaml": application,
	"cookbook/failed-basic-logins.yaml":  {capability.ExtProc, capability.Module},
	"cookbook/failed-basic-pages.yaml":   {capability.ExtProc, capability.Module},
	"cookbook/failed-form-logins.yaml":   {capability.ExtProc, capability.Module},
	"cookbook/query-points.yaml":         application,
	"cookbook/slow-routes.yaml":          {capability.ExtProc, capability.Module},
	"cookbook/vendor.yaml":               application,
	"cookbook/workers.yaml":              {capability.ExtProc, capability.Module},
}

func TestNoSampleGetsAWarningBehindItsFrontEnd(t *testing.T) {
	for _, folder := range []string{"samples", "cookbook"} {
		paths, err := filepath.Glob(filepath.Join("../../config", folder, "*.yaml"))
		if err != nil || len(paths) == 0 {
			t.Fatalf("config/%s has no files: %v", folder, err)
		}
		for _, path := range paths {
			if filepath.Base(path) == "kustomization.yaml" {
				continue
			}
			name := folder + "/" + filepath.Base(path)
			t.Run(name, func(t *testing.T) { checkSample(t, path, named[name]) })
		}
	}
}

func checkSample(t *testing.T, path string, named frontEnds) {
	snapshot, err := files.Load(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	for _, warning := range snapshot.Warnings() {
		t.Error(warning)
	}
	for _, p := range snapshot.Document.Policies {
		limits := snapshot.Domain(p.Domain).Limits
		switch {
		case named != nil:
			checkLimits(t, limits, named)
		case len(p.Targets) == 0:
			t.Error("add this file to the table named, with the front ends that its comment or its page names")
		case slices.ContainsFunc(limits, needsEnvoy):
			checkLimits(t, limits, gatewayWithEnvoy)
		default:
			checkLimits(t, limits, anyGateway)
		}
	}
}

// needsEnvoy follows docs/cookbook.md: policies with jwt, request.json, response or usage need a Gateway with Envoy.
func needsEnvoy(l *policy.CompiledLimit) bool {
	return l.Features().Has(capability.Claims | capability.Body | capability.Response)
}

func checkLimits(t *testing.T, limits []*policy.CompiledLimit, behind frontEnds) {
	for _, l := range limits {
		for _, e := range behind {
			for f := range e.Lacks(l.Features()).All() {
				t.Error(e.Explain(l.Quota.Limit, f))
			}
		}
	}
}
