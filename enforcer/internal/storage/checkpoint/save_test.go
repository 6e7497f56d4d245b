package checkpoint

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/testkit/secrettest"
)

func TestAnIdlePoolWritesNothing(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.run(round)
	if p.secrets.Writes > 0 {
		t.Fatalf("a pool without usage has written %d times", p.secrets.Writes)
	}
	p.spend(1000, 7)
	p.run(round)
	writes := p.secrets.Writes
	p.boot(1)
	p.run(5 * limit.Second)
	p.crash(nodes[0])
	p.run(checkTime + round)
	if writes == 0 || p.secrets.Writes != writes {
		t.Errorf("the pool has written %d times for its usage, and %d times afterwards", writes, p.secrets.Writes-writes)
	}
}

func TestABusyPoolKeepsItsBudget(t *testing.T) {
	for name, clients := range map[string]int{"writes": 300, "bytes": 99_000} {
		t.Run(name, func(t *testing.T) {
			const seconds = 60
			p := newPool(t)
			p.boot(3)
			p.now += limit.Instant(limit.Second) - p.now%limit.Instant(limit.Second) // so that each spend lasts for one turn
			p.spend(clients, 1)
			p.run(10 * limit.Second)
			before := *p.secrets
			for range seconds {
				writes := p.secrets.Writes
				p.spend(300, 1)
				if p.secrets.Writes > writes+1 {
					t.Fatalf("%d writes in one second", p.secrets.Writes-writes)
				}
			}
			writes := p.secrets.Writes - before.Writes
			size := p.secrets.Bytes - before.Bytes
			lastWrites := 3 * size / writes // each enforcer pays for a write after it
			usesBudget := writes > seconds*3/4 || size > seconds*bytesPerSecond*3/4
			if size > seconds*bytesPerSecond+lastWrites || !usesBudget {
				t.Errorf("%d writes with %d bytes in %d s", writes, size, seconds)
			}
		})
	}
}

func TestACrashUndoesNoSavedReset(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.spend(2, quota)
	p.run(round)
	charge, _ := nodes[0].engine.Inspector().Fill(p.now, nameOf("a"), []string{pathOf(1)})
	if err := nodes[0].Save(t.Context(), charge.Key); err != nil {
		t.Fatal(err)
	}
	if err := nodes[1].SaveAll(t.Context(), true); err != nil { // it has not received the reset
		t.Fatal(err)
	}
	p.crash(nodes...)
	p.boot(3)
	if other, freed := p.used("a", 0), p.used("a", 1); other != quota || freed != 0 {
		t.Errorf("the freed client has used %d tokens, and the other one %d", freed, other)
	}
}

func TestAnUnsavedChangeIsAnError(t *testing.T) {
	p := newPool(t)
	n := p.boot(1)[0]
	p.secrets.Fail = errDown
	charge, _ := n.engine.Inspector().Fill(p.now, nameOf("a"), []string{pathOf(1)})
	if err := n.Save(t.Context(), charge.Key); err == nil || n.Report().Problem == "" {
		t.Errorf("Save returns %v, and the report is %+v", err, n.Report())
	}
}

func TestACrashUndoesNoRestoreWithAnotherSeed(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.spend(100, 7)
	p.run(round)
	nodes[0].engine.Storage().AdoptSeed(p.now, match.Seed{200})
	nodes[0].spend("a", 0, 3)
	if err := nodes[0].SaveAll(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	p.crash(nodes...)
	p.boot(3)
	if restored, replaced := p.used("a", 0), p.used("a", 1); restored != 3 || replaced != 0 {
		t.Errorf("the clients have used %d and %d tokens, want 3 and 0", restored, replaced)
	}
}

func TestAnEnforcerThatIsCutOffKeepsTheSeedOfTheMajority(t *testing.T) {
	p := newPool(t)
	nodes := p.boot(3)
	p.spend(100, 7)
	nodes[2].side = 1
	p.updateViews()
	nodes[0].engine.Storage().AdoptSeed(p.now, match.Seed{200})
	p.run(5 * limit.Second)
	for client := range 100 {
		nodes[0].spend("a", client, 3)
	}
	p.run(round)
	for client := range 100 {
		nodes[2].spend("a", client, 1)
	}
	p.run(round)
	p.crash(nodes...)
	p.boot(3)
	p.wantUsed("after the crash", 100, 3)
}

func TestEmptiedSecretsAreWrittenAgain(t *testing.T) {
	p := newPool(t)
	p.boot(3)
	p.spend(100, 7)
	p.run(round)
	for _, secret := range p.secrets.ByName {
		secret.Data = nil
	}
	p.run(checkTime + round)
	p.crash(p.nodes...)
	p.boot(3)
	p.wantUsed("after the crash", 100, 7)
}

func TestFullSecretsKeepTheMostUsedRecordsOfEachLimit(t *testing.T) {
	const flood, heavy, others = 5000, 50, 50
	p := newPool(t)
	p.maxFile = 2 << 10
	n := p.boot(1)[0]
	p.spend(flood, 10)
	p.spend(heavy, quota-10)
	for client := range others {
		n.spend("b", client, 1)
	}
	p.run(round)
	if r := n.Report(); !r.Full || r.Bytes > int64(secretCount*p.maxFile) {
		t.Errorf("the report is %+v", r)
	}
	p.stop()
	n = p.boot(1)[0]
	p.wantUsed("the used-up clients", heavy, quota)
	for client := range others {
		if got := p.used("b", client); got != 1 {
			t.Fatalf("the flood has displaced client %d of the other limit", client)
		}
	}
	if got := n.engine.Records().Len(); got < 500 || got >= flood {
		t.Errorf("%d records have returned", got)
	}
}

func TestASecretHoldsABackup(t *testing.T) {
	p := newPool(t)
	n := p.boot(1)[0]
	p.spend(1000, 7)
	p.stop()
	records := 0
	for _, secret := range p.secrets.ByName {
		path := filepath.Join(t.TempDir(), secret.Name)
		if err := os.WriteFile(path, secret.Data[fileKey], 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := backup.Open(path)
		if err != nil || file.Seed != n.engine.Seed().Value {
			t.Fatalf("%s: %+v, %v", secret.Name, file, err)
		}
		file.Close()
		records += file.Records
	}
	if records != 1000 {
		t.Errorf("the Secrets have %d records, want 1000", records)
	}
}

// The stored file has one client of domain a, who has used 7 tokens.
func TestAStoredSecretOpens(t *testing.T) {
	file, err := os.ReadFile("testdata/" + fileKey)
	if err != nil {
		t.Fatal(err)
	}
	p := newPool(t)
	p.secrets.ByName["default-usage-5"].Data = map[string][]byte{"usage.backup.gz": file}
	p.boot(1)
	p.wantUsed("after the start", 1, 7)
}

func FuzzDecode(f *testing.F) {
	file, err := os.ReadFile("testdata/" + fileKey)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(file)
	f.Fuzz(func(t *testing.T, file []byte) {
		if c, err := decode(file); err != nil && (c.rows != nil || c.seed != backup.Seed{}) {
			t.Errorf("%v, with content", err)
		}
	})
}

// webhooked is an API server that waits for a silent admission webhook before each write.
type webhooked struct {
	*secrettest.Secrets
	delay time.Duration
}

func (w webhooked) Update(ctx context.Context, secret *corev1.Secret) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(w.delay):
		return w.Secrets.Update(ctx, secret)
	}
}

func TestAStopOutlastsASilentWebhook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		n := p.boot(1)[0]
		p.spend(100, 7)
		n.Secrets = webhooked{p.secrets, time.Hour}
		if err := n.SaveAll(t.Context(), true); err == nil || !strings.Contains(n.Report().Problem, "admission webhooks") {
			t.Errorf("it gets %v, and reports %+v", err, n.Report())
		}
		n.Secrets = webhooked{p.secrets, 30 * time.Second}
		began := time.Now()
		p.stop()
		if took := time.Since(began); took > time.Minute {
			t.Errorf("the stop takes %v", took)
		}
		p.boot(1)
		p.wantUsed("after the stop", 100, 7)
	})
}
