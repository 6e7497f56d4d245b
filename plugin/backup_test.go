package plugin_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/backup"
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
