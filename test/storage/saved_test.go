package storage

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/plugin"
)

const savedPolicies = "testdata/volumes.yaml"

// saved is what testdata/save.sh has saved with the programs of a release.
type saved struct {
	t   *testing.T
	dir string
}

// eachSaved runs a test with a copy of each file that matches a pattern, in virtual time, just after it was saved.
func eachSaved(t *testing.T, pattern string, test func(s saved)) {
	files, err := filepath.Glob("testdata/" + pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s (%v)", pattern, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				s := saved{t, t.TempDir()}
				archive, err := zip.OpenReader(file)
				s.must(err)
				s.must(os.CopyFS(s.dir, archive))
				s.must(archive.Close())
				at, err := time.Parse(time.RFC3339, s.read("time"))
				s.must(err)
				time.Sleep(time.Until(at) + time.Second)
				test(s)
			})
		})
	}
}

func (s saved) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s saved) read(name string) string {
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	s.must(err)
	return string(text)
}

// post calls the HTTP API of an enforcer.
func (s saved) post(e *enforcertest.Enforcer, path, body string) (status int, a answer) {
	resp, err := http.Post("http://"+e.Addresses().HTTP+path, "application/json", strings.NewReader(body))
	s.must(err)
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		s.must(json.NewDecoder(resp.Body).Decode(&a))
	}
	return resp.StatusCode, a
}

// awaitUsed waits until each enforcer has the usage of a client.
func (s saved) awaitUsed(pool []*enforcertest.Enforcer, client string, want int64) {
	s.t.Helper()
	for _, e := range pool {
		enforcertest.Soon(s.t, "the usage of "+client, func() error {
			status, a := s.post(e, "/v1/balance/web", fmt.Sprintf(`{"headers":{"x-api-key":%q}}`, client))
			if len(a.Limits) != 1 || a.Limits[0].Used != want {
				return fmt.Errorf("%s answers %d with %+v, want %d tokens", e.Options.Node, status, a.Limits, want)
			}
			return nil
		})
	}
}

// awaitRecords checks the limits with records, and settles the saved reservation.
func (s saved) awaitRecords(pool []*enforcertest.Enforcer) {
	s.t.Helper()
	enforcertest.Soon(s.t, "the settlement", func() error {
		if status, _ := s.post(pool[1], "/v1/settle/"+s.read("hold"), `{"cost":50}`); status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		return nil
	})
	for client := range clients {
		want := int64(33)
		if client == "budget" {
			want += 50
		}
		s.awaitUsed(pool, client, want)
	}
}

func TestSavedVolumesOpen(t *testing.T) {
	eachSaved(t, "*.zip", func(s saved) {
		o := enforcer.Options{Policies: savedPolicies, Storage: filepath.Join(s.dir, "volumes"), MaxKeys: 1000}
		for range 2 { // the first start may migrate the files
			pool := enforcertest.StartPool(s.t, poolSize, o)
			s.awaitRecords(pool)
			s.awaitUsed(pool, "local", 11)
			if status, _ := s.post(pool[0], "/v1/reserve/web", `{"headers":{"x-api-key":"slots"}}`); status != http.StatusTooManyRequests {
				s.t.Errorf("a fourth request for three slots gets %d", status)
			}
			for _, e := range pool {
				e.BeginStop()
			}
			for _, e := range pool {
				e.Stop()
			}
		}
	})
}

func TestSavedBackupsOpen(t *testing.T) {
	eachSaved(t, "*[^2].zip", func(s saved) { // 0.2 has no backups
		pool := enforcertest.StartPool(s.t, poolSize, enforcer.Options{Policies: savedPolicies, MaxKeys: 1000})
		o := plugin.Options{Out: s.t.Output(), Err: s.t.Output()}
		for _, e := range pool {
			o.Enforcers = append(o.Enforcers, "http://"+e.Addresses().Admin)
		}
		s.must(plugin.Run(s.t.Context(), o, plugin.Restore{File: filepath.Join(s.dir, "usage.backup")}))
		s.awaitRecords(pool)
	})
}

func TestSavedCreditsStaySpent(t *testing.T) {
	eachSaved(t, "0.[1-9][0-9].zip", func(s saved) { // credits exist since 0.10
		pool := enforcertest.StartPool(s.t, 1, enforcer.Options{
			Policies: "testdata/credits.yaml", Tables: []string{"shop/customers=testdata/credits.csv"}, Storage: filepath.Join(s.dir, "credits"), MaxKeys: 1000,
		})
		enforcertest.Soon(s.t, "the spent credits", func() error {
			status, a := s.post(pool[0], "/v1/balance/web", `{"headers":{"x-api-key":"alice"}}`)
			if len(a.Limits) != 2 || a.Limits[0].Used != 10 || a.Limits[1].Used != 33 {
				return fmt.Errorf("status %d with %+v, want 10 tokens of the quota and 33 credits", status, a.Limits)
			}
			return nil
		})
	})
}

// The guest cannot reach its pool, so it has only the policies of its journal.
func TestSavedJournalsOpen(t *testing.T) {
	eachSaved(t, "*.zip", func(s saved) {
		guest := enforcertest.Start(s.t, enforcer.Options{
			PoliciesFromPeers: true, Peers: enforcertest.FreeAddress(s.t), Journal: filepath.Join(s.dir, "journal"), MaxKeys: 1000,
		})
		if status, a := s.post(guest, "/v1/check/web", `{"headers":{"x-api-key":"local"},"cost":10}`); a.Remaining != 990 {
			s.t.Errorf("status %d with %d tokens left, want 990", status, a.Remaining)
		}
	})
}
