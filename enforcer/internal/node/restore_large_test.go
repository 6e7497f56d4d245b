package node_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

// backupOf writes a backup in which each of some clients has used one token, and returns its path.
func backupOf(t testing.TB, records int) string {
	t.Helper()
	params, err := decide.TokenBucket(1000, 365*limit.Day, 1000)
	if err != nil {
		t.Fatal(err)
	}
	n := record.New(record.Options{Name: "n", Incarnation: 1, MaxRecords: 2 * records, Wake: func() {}, Hurry: func() {}})
	rule := record.NewRule(1, 0, params, false)
	now := time.Now()
	for range records {
		n.Add(limit.Instant(now.UnixNano()), limit.Key{Hi: rand.Uint64(), Lo: rand.Uint64()}, rule, 1)
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "usage.backup"))
	if err != nil {
		t.Fatal(err)
	}
	w := backup.NewWriter(f, backup.Seed{1}, now)
	for part := range backup.Parts {
		err = errors.Join(err, w.Add(n.AppendPart(nil, part)))
	}
	if err := errors.Join(err, w.Finish(), f.Close()); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

// When a restore returns, each record has two keepers. So any two enforcers have all records.
func TestARestoreOfManyPieces(t *testing.T) {
	suite.Only(t, suite.Integration)
	enforcertest.InMemory(t, func(t *testing.T) {
		file := backupOf(t, 30_000)
		o := enforcer.Options{Node: "small", Policies: budgets(t, yearlyBudget("Gossip"))}
		isRefused(t, []*running{start(t, o)}, plugin.Restore{File: file}, "raise spec.maxKeys")
		o.MaxKeys = 40_000
		pool := startPool(t, 3, o)
		succeeds(t, pool, plugin.Restore{File: file}, "Restored 30000 records")
		kept := 0
		for _, e := range pool {
			var s backup.Status
			if err := e.get("/v1/records", &s); err != nil {
				t.Fatal(err)
			}
			kept += s.Records
		}
		if kept < 60_000 {
			t.Errorf("the enforcers have %d records, want at least two of each", kept)
		}
		succeeds(t, pool[1:], plugin.Backup{File: file}, "Wrote 30000 records")
	})
}

func BenchmarkRestoreAndBackup(b *testing.B) {
	const records = 1_000_000
	file := backupOf(b, records)
	policies := filepath.Join(b.TempDir(), "web.yaml")
	writePolicy(b, policies, perHour(5))
	for b.Loop() {
		pool := startPool(b, 3, enforcer.Options{Policies: policies, MaxKeys: records})
		began := time.Now()
		succeeds(b, pool, plugin.Restore{File: file}, fmt.Sprint("Restored ", records))
		restored := time.Now()
		succeeds(b, pool, plugin.Backup{File: file}, fmt.Sprint("Wrote ", records))
		b.ReportMetric(restored.Sub(began).Seconds(), "s/restore")
		b.ReportMetric(time.Since(restored).Seconds(), "s/backup")
	}
	if info, err := os.Stat(file); err == nil {
		b.ReportMetric(float64(info.Size())/records, "B/record")
	}
}
