package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// quotas is a policy with a quota for each way to share counts.
const quotas = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: bucket, key: ["request.headers['x-api-key']"], when: ["request.headers['x-api-key'] == 'bucket'"], rate: {requests: 100, per: 24h}}
  - {name: month, key: ["request.headers['x-api-key']"], when: ["request.headers['x-api-key'] == 'month'"], rate: {requests: 100, per: Month}, algorithm: FixedWindow}
  - {name: exact, key: ["request.headers['x-api-key']"], when: ["request.headers['x-api-key'] == 'exact'"], rate: {requests: 100, per: Month}, algorithm: FixedWindow, sharing: Exact, onUnreachable: Deny}
  - {name: local, key: ["request.headers['x-api-key']"], when: ["request.headers['x-api-key'] == 'local'"], rate: {requests: 100, per: Month}, algorithm: FixedWindow, sharing: Local}
`

// use sends requests of a client until so many were admitted.
func use(pool []*running, client string, tokens int) {
	for i := 0; tokens > 0 && i < 1000; i++ {
		if code, _ := pool[i%len(pool)].check("web", client, 1); code == http.StatusOK {
			tokens--
		}
	}
}

// keeps waits until every enforcer of a pool reports that 60 of a client's 100 tokens are used. Some may be
// leased. Counts that are missing, or charged twice, make a larger difference.
func keeps(pool []*running, client string) {
	for _, e := range pool {
		e.t.Helper()
		enforcertest.Soon(e.t, "about 40 remaining tokens", func() error {
			if _, left := e.check("web", client, 0); left < 25 || left > 45 {
				return fmt.Errorf("%d are left", left)
			}
			return nil
		})
	}
}

// restartAll stops all enforcers of a pool, and starts them again. The first ones know only themselves, and
// learn from the last one that they are not alone.
func restartAll(t *testing.T, pool []*running, apart bool) {
	t.Helper()
	for _, e := range pool {
		e.Stop()
	}
	for i, e := range pool {
		o := e.Options
		if apart && i < len(pool)-1 {
			o.Peers = o.GossipListen
		}
		pool[i] = launch(t, o)
	}
	for _, e := range pool {
		e.AwaitReady()
	}
}

// Package test/storage kills enforcers instead, and has limits with approximate sharing.
func TestQuotasSurviveTheEndOfAllEnforcers(t *testing.T) {
	suite.Only(t, suite.Integration)
	for name, tc := range map[string]struct {
		size    int
		apart   bool
		clients []string
	}{
		"one enforcer":           {1, false, []string{"bucket", "month", "exact", "local"}},
		"three enforcers":        {3, false, []string{"exact"}},
		"three that start apart": {3, true, []string{"exact"}},
	} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				folder := t.TempDir()
				policies := filepath.Join(folder, "web.yaml")
				writePolicy(t, policies, quotas)
				pool := startPool(t, tc.size, enforcer.Options{Policies: policies, Storage: folder})
				for range 2 {
					for _, client := range tc.clients {
						use(pool, client, 30)
					}
					restartAll(t, pool, tc.apart)
				}
				for _, client := range tc.clients {
					keeps(pool, client)
					if tc.size == 1 {
						pool[0].sees("web", client, 40)
					}
				}
			})
		})
	}
}

// A pool that goes on has all counts. A restarted enforcer does not charge its own again.
func TestOneRestartChargesNothingAgain(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		folder := t.TempDir()
		policies := filepath.Join(folder, "web.yaml")
		writePolicy(t, policies, quotas)
		pool := startPool(t, 3, enforcer.Options{Policies: policies, Storage: folder})
		use(pool[1:2], "exact", 60)
		restartAll(t, pool[1:2], false)
		keeps(pool, "exact")
	})
}

// A caller reserves tokens, the enforcer restarts, and the caller settles the real cost.
func TestHoldsSurviveTheEndOfAllEnforcers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		folder := t.TempDir()
		policies := filepath.Join(folder, "web.yaml")
		writePolicy(t, policies, quotas)
		pool := startPool(t, 1, enforcer.Options{Policies: policies, Storage: folder})
		code, answer := pool[0].post("/v1/reserve/web", `{"headers":{"x-api-key":"exact"},"cost":50,"timeout":"1h"}`)
		if code != http.StatusOK {
			t.Fatalf("reserved: %d %v", code, answer)
		}
		restartAll(t, pool, false)
		pool[0].sees("web", "exact", 50)
		enforcertest.Soon(t, "the settlement", func() error { // a new owner first waits for holds of others
			if code, answer := pool[0].post(fmt.Sprint("/v1/settle/", answer["hold"]), `{"cost":10}`); code != http.StatusOK {
				return fmt.Errorf("%d %v", code, answer)
			}
			return nil
		})
		pool[0].sees("web", "exact", 90)
	})
}

// The pool has begun anew without its folders, and gets them back in a rollout. Its gossip key gives it the same hash seed.
func TestAPoolThatHasRunWithoutItsFoldersAddsUpBothCounts(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		keys := filepath.Join(t.TempDir(), "keys")
		writePolicy(t, keys, strings.Repeat("A", 43)+"=")
		pool := startPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, quotas), Storage: t.TempDir(), GossipKeyFile: keys})
		use(pool, "exact", 30)

		var stored []enforcer.Options
		for _, e := range pool {
			stored = append(stored, e.Options)
			e.Options.Storage = enforcer.Off
		}
		restartAll(t, pool, false)
		use(pool, "exact", 30)
		for i, o := range stored {
			pool[i].Stop()
			pool[i] = start(t, o)
		}
		keeps(pool, "exact")
		restartAll(t, pool, false)
		keeps(pool, "exact")
	})
}

// All machines restart, and the first one to return has a new disk.
func TestAnEmptyDefaultFolderThatStartsFirstLosesNoUsage(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := startPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, quotas), Storage: t.TempDir(), StorageIsDefault: true})
		use(pool, "month", 60)
		keeps(pool, "month")
		for _, e := range pool {
			e.Stop()
		}
		pool[0].Options.Storage = t.TempDir()
		for i, e := range pool {
			pool[i] = start(t, e.Options)
		}
		keeps(pool, "month")
	})
}

func (r *running) hasStorageProblem(want string) {
	r.t.Helper()
	enforcertest.Soon(r.t, "the problem in the state", func() error {
		var state report.State
		if err := r.get("/v1/state", &state); err != nil {
			return err
		}
		if state.Storage == nil || !strings.Contains(state.Storage.Problem, want) {
			return fmt.Errorf("it has %+v, want %q", state.Storage, want)
		}
		return nil
	})
}

func TestAnEnforcerThatCannotStoreServesAndSaysSo(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, quotas)
		taken := t.TempDir()
		start(t, enforcer.Options{Policies: policies, Storage: taken})
		for want, o := range map[string]enforcer.Options{
			"no home":              {NoStorageReason: "no home"},
			"not a directory":      {Storage: filepath.Join(policies, "counts"), StorageIsDefault: true},
			"another process uses": {Storage: taken, StorageIsDefault: true},
		} {
			var log bytes.Buffer
			o.Policies = policies
			o.Log = slog.New(slog.NewTextHandler(&log, nil))
			e := start(t, o)
			use([]*running{e}, "exact", 60)
			e.sees("web", "exact", 40)
			e.hasStorageProblem(want)
			e.Stop()
			if text := log.String(); !strings.Contains(text, "cannot store the counts") || !strings.Contains(text, want) {
				t.Errorf("the log lacks %q:\n%s", want, text)
			}
		}
	})
}
