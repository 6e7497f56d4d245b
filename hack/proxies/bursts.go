package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/sluice-dev/sluice/internal/testkit/bursts"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// burstsName selects this check in --only.
const burstsName = "bursts"

// smallLimit is what a new user writes. It has no sharing.
const smallLimit = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: facts, namespace: shop}
spec:
  domain: shop
  limits:
  - name: small
    when: ["request.headers['x-api-key'] != ''"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 5, per: 1m}
`

// onlyFailures continues smallLimit. Each guess of a burst fails.
const onlyFailures = `    cost: "response.status == 403 ? 1 : 0"
`

// minBurstCalls is how many of the calls each enforcer must get. A single enforcer would be exact without any sharing.
const minBurstCalls = bursts.Count * bursts.Size / (poolSize + 1)

// checkBursts checks that a pool admits exactly a small limit behind nginx and Envoy, unless --only leaves that out.
func (s *stage) checkBursts() error {
	var errs []error
	for _, name := range []string{"nginx", "Envoy-ext_proc", "Envoy"} {
		if err := s.checkBurstsBehind(proxyNamed(name), burstsName, smallLimit); err != nil {
			errs = append(errs, fmt.Errorf("bursts behind %s: %w; files and logs are in %s", name, err, s.Dir))
		}
	}
	if err := s.checkBurstsBehind(proxyNamed("Envoy-ext_proc"), "failed-logins", smallLimit+onlyFailures); err != nil {
		errs = append(errs, fmt.Errorf("bursts of failed logins: %w; files and logs are in %s", err, s.Dir))
	}
	return errors.Join(errs...)
}

func (s *stage) checkBurstsBehind(p proxy, check, policy string) error {
	path, err := s.programOf(burstsName, p.program)
	if path == "" {
		return err
	}
	name := check + "-" + p.name
	pool, err := s.startSmallLimit(name+"-enforcer", policy)
	if err != nil {
		return err
	}
	for _, e := range pool {
		defer e.Kill()
	}
	p.hasty = true
	i, err := s.startProxy(p, path, name, false, pool)
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	if err := s.Eventually(name+" to reach all enforcers", func() error { return errors.Join(i.answers(), eachHasDecided(pool, 1)) }); err != nil {
		return err
	}
	return s.measureBursts(i, pool)
}

func (s *stage) startSmallLimit(name, policy string) (program.Pool, error) {
	policies := filepath.Join(s.Dir, name+".yaml")
	if err := os.WriteFile(policies, []byte(policy+"---\n"+toDescriptors.Replace(policy)), 0o644); err != nil {
		return nil, err
	}
	return s.StartPool(program.PoolOptions{Name: name, Size: poolSize, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies}})
}

func (s *stage) measureBursts(i instance, pool program.Pool) error {
	// Connections are reused, because setting them up would stagger the requests of a burst.
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: bursts.Size}, Timeout: clientTimeout}
	defer client.CloseIdleConnections()
	meter := stall.Start()
	result, err := bursts.Measure(func(key string, _ int) (int, error) { return s.statusForKey(client, i, key) })
	if err != nil {
		return err
	}
	s.Say("%s: %v", i.Name, result)
	return meter.Judge(os.Stdout, errors.Join(result.Missed(), eachHasDecided(pool, minBurstCalls)))
}

func (s *stage) statusForKey(client *http.Client, i instance, key string) (int, error) {
	req, err := http.NewRequestWithContext(s.Context, http.MethodGet, "http://"+i.V4+"/forbidden", nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("X-Api-Key", key)
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	if resp.StatusCode == http.StatusForbidden { // the answer of the application
		return http.StatusOK, err
	}
	return resp.StatusCode, err
}

// eachHasDecided returns an error if an enforcer has decided fewer than some calls.
func eachHasDecided(pool program.Pool, calls float64) error {
	for _, e := range pool {
		metrics, err := e.Metrics()
		if err != nil {
			return err
		}
		if got := metrics.Sum("sluice_request_duration_seconds_count"); got < calls {
			return fmt.Errorf("%s has decided only %v calls, want at least %v", e.Name, got, calls)
		}
	}
	return nil
}
