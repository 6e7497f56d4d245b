// Package console measures what an open console costs a pool of real enforcers. The tests in a browser are in hack/console.
package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// The pools have so many policies and clients. A tenth of the calls comes from the greedy clients, which use up their quotas.
const manyPolicies, manyClients, greedyClients = 60, 100_000, 600

// callAs sends a request of a client to its policy.
func callAs(t *testing.T, pool program.Pool, client int) {
	t.Helper()
	url := fmt.Sprintf("http://%s/v1/auth/shop.api-%d", pool[rand.N(len(pool))].HTTP, client%manyPolicies)
	if _, err := get(t.Context(), url, "X-Customer", fmt.Sprint("customer-", client)); err != nil {
		t.Error(err)
	}
}

var connections = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}}

// get returns the answer to a request with one header.
func get(ctx context.Context, url, header, value string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set(header, value)
	resp, err := connections.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

// startPools starts two pools of three enforcers. A third of their policies have a trial, and a third a ban.
func startPools(t *testing.T) (pools []program.Pool) {
	t.Helper()
	others := []string{"rate: {requests: 200, per: 1s}", "rate: {requests: 2, per: 1m}, mode: Shadow", "rate: {requests: 6, per: 1m}, ban: 1h"}
	var policies strings.Builder
	for i := range manyPolicies {
		fmt.Fprintf(&policies, `---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: api-%d, namespace: shop}
spec:
  limits:
  - {name: monthly, key: ["request.headers['x-customer']"], keyVisibility: Plain, algorithm: FixedWindow, rate: {requests: 8, per: Month}}
  - {name: rate, key: ["request.headers['x-customer']"], %s}
`, i, others[i%len(others)])
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "policies.yaml")
	binary, err := program.BuildEnforcer(t.Context(), "../..", dir)
	if err = errors.Join(err, os.WriteFile(file, []byte(policies.String()), 0o600)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		stage, err := program.NewStageIn(t.Context(), t.TempDir(), t.Output())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stage.Kill)
		pool, err := stage.StartPool(program.PoolOptions{Size: 3, Binary: binary, Flags: []string{"--policies", file}})
		if err != nil {
			t.Fatal(err)
		}
		pools = append(pools, pool)
	}
	return pools
}

// figuresOf asks for the figures as the page does, and returns the clients that a search has found.
func figuresOf(t *testing.T, e *program.Enforcer, search string) []inspect.RecentClient {
	t.Helper()
	text, err := get(t.Context(), "http://"+e.Admin+"/v1/figures", inspect.SearchHeader, search)
	var figures struct{ Found inspect.Recent }
	if err = errors.Join(err, json.Unmarshal(text, &figures)); err != nil {
		t.Fatal(err)
	}
	return figures.Found.Clients
}

// intervalOfPage returns the time between two updates of the page.
func intervalOfPage(t *testing.T, e *program.Enforcer) time.Duration {
	t.Helper()
	script, err := get(t.Context(), "http://"+e.Admin+"/console/console.js", "Accept", "*/*")
	_, value, _ := strings.Cut(string(script), "const interval = ")
	var milliseconds int
	_, missing := fmt.Sscanf(value, "%d;", &milliseconds)
	if err = errors.Join(err, missing); err != nil {
		t.Fatal(err)
	}
	return time.Duration(milliseconds) * time.Millisecond
}

func cpuOf(t *testing.T, pool program.Pool) float64 {
	t.Helper()
	metrics, err := pool.Metrics()
	if err != nil {
		t.Fatal(err)
	}
	return metrics.Sum("process_cpu_seconds_total")
}

// cpuOfLoad gives both pools 1,000 calls a second, and returns the CPU time of each. A page may show the first one meanwhile.
func cpuOfLoad(t *testing.T, watched, other program.Pool, hasPage bool) (ofWatched, ofOther float64) {
	t.Helper()
	const callers, pause, length = 10, 10 * time.Millisecond, 32 * time.Second
	interval := intervalOfPage(t, watched[0])
	ofWatched = -cpuOf(t, watched)
	ofOther = -cpuOf(t, other)
	end := time.Now().Add(length)
	var running sync.WaitGroup
	for i := range 2 * callers {
		running.Go(func() {
			<-time.After(time.Duration(i) * pause / (2 * callers))
			for at := range time.Tick(pause) {
				client := rand.N(manyClients)
				if rand.N(10) == 0 {
					client %= greedyClients
				}
				callAs(t, []program.Pool{watched, other}[i%2], client)
				if at.After(end) {
					return
				}
			}
		})
	}
	for page := time.Tick(interval); hasPage && time.Now().Before(end); <-page {
		figuresOf(t, watched[0], "")
	}
	running.Wait()
	return ofWatched + cpuOf(t, watched), ofOther + cpuOf(t, other)
}

func TestWhatAnOpenConsoleCosts(t *testing.T) {
	suite.Only(t, suite.Large)
	pools := startPools(t)
	const callers = 16
	var filling sync.WaitGroup
	for first := range callers {
		filling.Go(func() {
			for call := first; call < manyClients+8*greedyClients; call += callers {
				client := call
				if call >= manyClients {
					client %= greedyClients
				}
				callAs(t, pools[0], client)
				callAs(t, pools[1], client)
			}
		})
	}
	filling.Wait()

	// The two pools differ a little, so each has the page once. Between these runs, the first one has time to stop sampling.
	watchedA, otherB := cpuOfLoad(t, pools[0], pools[1], true)
	cpuOfLoad(t, pools[0], pools[1], false)
	watchedB, otherA := cpuOfLoad(t, pools[1], pools[0], true)
	ratio := math.Sqrt(watchedA / otherB * watchedB / otherA)
	t.Logf("CPU with and without a page: %.2f and %.2f s, then %.2f and %.2f s; ratio %.3f", watchedA, otherB, watchedB, otherA, ratio)
	if ratio > 1.05 {
		t.Errorf("an open console takes %.1f %% more CPU, want at most 5 %%", 100*(ratio-1))
	}
	for _, text := range []string{"customer-7", "customer-99999", "customer"} {
		began := time.Now()
		found := figuresOf(t, pools[0][0], text)
		t.Logf("a search for %s finds %d clients in %v", text, len(found), time.Since(began).Round(time.Millisecond))
		if len(found) == 0 {
			t.Errorf("a search for %s finds no client", text)
		}
	}
}
