package main

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// A snippet is a file that users add to a site that they already have.

// snippetSites returns the sites that the gate runs, by name. Each is a chain of proxies, and the first is next to the application.
func snippetSites() map[string][]proxy {
	behindNginx := proxyNamed("Envoy-ext_proc")
	behindNginx.settings = func(c *proxyconfig.Config) { c.Balancer = []string{"127.0.0.1"} }
	all := map[string][]proxy{"nginx-before-Envoy": {behindNginx, nginxBeforeEnvoy()}}
	for _, r := range realSites() {
		if r.with.program == "nginx" || r.with.program == "envoy" && !strings.HasSuffix(r.name, "-module") {
			all[r.name] = []proxy{r.with}
		}
	}
	return all
}

// checkedElsewhere has the files that the gate cannot run, by what checks them instead.
var checkedElsewhere = map[string][]string{
	"make proxies": {
		"Caddyfile", "haproxy.cfg", "haproxy.lua", "traefik.yaml", "traefik-dynamic.yaml",
		"envoy-module.yaml", "envoy-gateway-module.yaml", "istio-module.yaml",
		"cilium.yaml", "contour.yaml", "kgateway.yaml", "istio-sidecar.yaml",
	},
	"make traefik": {"traefik-ingress-nginx.yaml"},
	"hack/schemas": {"apisix.yaml", "istio-enforcers.yaml", "istio-module-values.yaml"},
}

func TestEveryFileRunsBesideALimit(t *testing.T) {
	var covered []string
	for _, chain := range snippetSites() {
		for _, p := range chain {
			covered = append(covered, p.files...)
		}
	}
	for _, files := range checkedElsewhere {
		covered = append(covered, files...)
	}
	files, err := os.ReadDir(config)
	must(t, err)
	for _, f := range files {
		if !slices.Contains(covered, f.Name()) {
			t.Errorf("no test runs config/proxies/%s beside a limit of the site: add a site with it to realSites", f.Name())
		}
	}
}

// In Envoy, the settings of a route replace those of its filter, and with them the domain of the site.
func TestNoOtherPageGivesARouteItsOwnSettings(t *testing.T) {
	known := []string{
		"envoy.md",         // it sets only a cost
		"proxies/envoy.md", // it is for another site, which checkNeighbours runs
	}
	docs := os.DirFS(root + "/docs")
	must(t, fs.WalkDir(docs, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" || slices.Contains(known, page) {
			return err
		}
		text, err := fs.ReadFile(docs, page)
		if strings.Contains(string(text), "typed_per_filter_config:") {
			t.Errorf("docs/%s has a snippet for a route: move it to config/proxies, so that a test runs it beside a limit of the site", page)
		}
		return err
	}))
}

func TestASnippetKeepsTheLimitsOfItsSite(t *testing.T) {
	suite.Only(t, suite.Integration)
	s, pool := startEnforcer(t, limits, toDescriptors.Replace(limits), exportLimits)
	app := httptest.NewServer(&siteApplication{})
	defer app.Close()
	for name, chain := range snippetSites() {
		t.Run(name, func(t *testing.T) {
			i := instance{site: site{V4: app.Listener.Addr().String()}}
			for _, p := range chain {
				i = s.startInTest(t, p, i.V4, pool)
			}
			a := ask{target: "/address/" + newID(), from: client, header: map[string]string{"X-Customer": "many"}}
			must(t, i.useUp(t.Context(), a))

			a.header["X-Forwarded-For"] = "203.0.113.9"
			_, err := i.expect(t.Context(), http.StatusTooManyRequests, a)
			must(t, err)

			a.from = "127.0.0.3"
			must(t, i.useUp(t.Context(), a))
		})
	}
}

// exportLimits are for envoy-in-flight.yaml. The customer "one" has a single slot, and "daily" needs none.
const exportLimits = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: exports, namespace: shop}
spec:
  domain: exports
  limits:
  - name: parallel
    when: ["descriptor['customer'] != 'daily'"]
    key: ["descriptor['customer']"]
    inFlight: {requests: 100, timeout: 1h, slot: "descriptor['request_id']"}
    overrides: [{key: [one], inFlight: {requests: 1}}]
  - name: daily
    when: ["descriptor['customer'] == 'daily'"]
    key: ["descriptor['customer']"]
    rate: {requests: 3, per: 24h}
`

func TestTheSnippetForRequestsInFlight(t *testing.T) {
	suite.Only(t, suite.Integration)
	s, pool := startEnforcer(t, toDescriptors.Replace(limits), exportLimits)
	arrived := make(chan struct{})
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/endless" {
			close(arrived)
			<-r.Context().Done()
		}
	}))
	t.Cleanup(app.Close)
	i := s.startInTest(t, envoyInFlight(), app.Listener.Addr().String(), pool)
	of := func(customer, target string) ask { // a request must not get the slot of another by its ID
		return ask{target: target, header: map[string]string{"X-Customer": customer, "X-Request-Id": "same"}}
	}
	gets := func(status int, a ask) error {
		_, err := i.expect(t.Context(), status, a)
		return err
	}

	t.Run("a slot lasts as long as its request", func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		ended := make(chan error, 1)
		go func() {
			_, err := i.send(ctx, of("one", "/endless"))
			ended <- err
		}()
		select {
		case <-arrived:
		case err := <-ended:
			t.Fatalf("the first request has not reached the application: %v", err)
		}
		must(t, gets(http.StatusTooManyRequests, of("one", "/")))
		must(t, gets(http.StatusOK, of("another", "/")))
		leave()
		for _, what := range []string{"a client that has left", "a complete response"} {
			wait.For(t, "the slot of "+what, func() error { return gets(http.StatusOK, of("one", "/")) })
		}
	})

	t.Run("a client that leaves during the call keeps no slot", func(t *testing.T) {
		for n := range 300 {
			ctx, leave := context.WithTimeout(t.Context(), time.Duration(n)*10*time.Microsecond)
			_, _ = i.send(ctx, of("one", "/")) // most end with the timeout
			leave()
		}
		wait.For(t, "the slot", func() error { return gets(http.StatusOK, of("one", "/")) })
	})

	t.Run("a request without a slot refunds nothing", func(t *testing.T) {
		refunds := func() float64 {
			m, err := pool.Metrics()
			must(t, err)
			return m.Sum("sluice_limit_refunds_total", `limit="daily"`)
		}
		for range quota {
			before := refunds()
			must(t, gets(http.StatusOK, of("daily", "/")))
			wait.Until(t, "the call after the response", func() bool { return refunds() > before })
		}
		must(t, gets(http.StatusTooManyRequests, of("daily", "/")))
	})
}

func TestTheCallThatReturnsASlotIsNoRequest(t *testing.T) {
	suite.Only(t, suite.Integration)
	const forAll = "  - {name: all, rate: {requests: 3, per: 24h}}\n"
	s, pool := startEnforcer(t, toDescriptors.Replace(limits), exportLimits+forAll)
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(app.Close)
	i := s.startInTest(t, envoyInFlight(), app.Listener.Addr().String(), pool)
	for _, want := range []int{http.StatusOK, http.StatusOK, http.StatusOK, http.StatusTooManyRequests} {
		_, err := i.expect(t.Context(), want, ask{target: "/", header: map[string]string{"X-Customer": "one"}})
		must(t, err)
		wait.For(t, "the slot to return", func() error {
			m, err := pool[:1].Metrics()
			if open := m.Sum("sluice_holds_open"); open > 0 {
				return fmt.Errorf("%.0f are taken", open)
			}
			return err
		})
	}
}

// startEnforcer returns a stage with one enforcer, whose counts are exact at once. The pool repeats it for each line of a file.
func startEnforcer(t *testing.T, policies ...string) (*stage, program.Pool) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755)) // under root, the worker of nginx is another user, and must reach its cache
	base, err := program.NewStageIn(t.Context(), dir, t.Output())
	must(t, err)
	t.Cleanup(base.Kill)
	binary, err := program.BuildEnforcer(t.Context(), root, base.Dir)
	must(t, err)
	file := filepath.Join(base.Dir, "limits.yaml")
	must(t, os.WriteFile(file, []byte(strings.Join(policies, "---\n")), 0o644))
	pool, err := base.StartPool(program.PoolOptions{Size: 1, Binary: binary, Flags: []string{"--policies", file, "--protection", "Baseline"}})
	must(t, err)
	return &stage{Stage: base, opts: options{config: config}}, slices.Repeat(pool, poolSize)
}

// startInTest runs a proxy that fails closed, until the end of a test. It returns when the proxy answers.
func (s *stage) startInTest(t *testing.T, p proxy, app string, pool program.Pool) instance {
	t.Helper()
	install := exec.CommandContext(t.Context(), root+"/hack/proxies/install.sh", p.program)
	install.Stderr = t.Output()
	path, err := install.Output()
	must(t, err)
	i, err := s.startProxyFor(app, p, strings.TrimSpace(string(path)), p.program+"-"+newID(), true, pool)
	must(t, err)
	t.Cleanup(func() { program.Stop(i.Program) }) // a kill would leave the worker of nginx running
	wait.For(t, i.Name+" to answer", i.answers)
	return i
}
