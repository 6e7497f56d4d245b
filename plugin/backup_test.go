package plugin_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/plugin"
)

// During a hand-over, the missing enforcer may have the only copy of a record.
func TestABackupWithoutOneEnforcerWaitsForHandOvers(t *testing.T) {
	const handingOverFor = 2 // answers
	var asked atomic.Int32
	seed := backup.Seed{1}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = backup.Part{Seed: seed}
		if r.Method == http.MethodGet {
			answer = backup.Status{Node: "a", SeedID: seed.ID(), Enforcers: 2, HandingOver: asked.Add(1) <= handingOverFor}
		} else if asked.Load() <= handingOverFor {
			w.WriteHeader(http.StatusConflict)
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(s.Close)
	file := filepath.Join(t.TempDir(), "usage.backup")
	shows(t, plugin.Options{Enforcers: []string{s.URL}}, plugin.Backup{File: file}, "Wrote 0 records from 1 enforcer to "+file+".\n")
}

func TestABackupWithoutRecordsReplacesNoneWithRecords(t *testing.T) {
	const golden = "../internal/format/backup/testdata/version1.backup"
	before, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	old, err := backup.Verify(bytes.NewReader(before))
	file := filepath.Join(t.TempDir(), "usage.backup")
	if err != nil || os.WriteFile(file, before, 0o600) != nil {
		t.Fatal("cannot copy the backup:", err)
	}
	s := serve(t, map[string]string{
		"GET /v1/records":        fmt.Sprintf(`{"node": "a", "enforcers": 1, "seedID": %q}`, old.Seed.ID()),
		"PUT /v1/records/export": fmt.Sprintf(`{"seed": "%x"}`, old.Seed[:]),
	})
	fails(t, plugin.Options{Enforcers: []string{s.URL}}, plugin.Backup{File: file}, "the pool has none")
	if after, err := os.ReadFile(file); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the file has changed: %v", err)
	}
}
