package node_test

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

// kubectl runs a command of the plugin for some enforcers, and returns its output.
func kubectl(t testing.TB, pool []*running, c plugin.Command) (string, error) {
	t.Helper()
	var out strings.Builder
	o := plugin.Options{Out: &out, Err: t.Output()}
	for _, e := range pool {
		o.Enforcers = append(o.Enforcers, "http://"+e.Admin)
	}
	err := plugin.Run(t.Context(), o, c)
	return out.String(), err
}

func succeeds(t testing.TB, pool []*running, c plugin.Command, want string) {
	t.Helper()
	if out, err := kubectl(t, pool, c); err != nil || !strings.Contains(out, want) {
		t.Fatalf("%+v: output %q, error %v; want %q", c, out, err, want)
	}
}

func isRefused(t *testing.T, pool []*running, c plugin.Command, want string) {
	t.Helper()
	if out, err := kubectl(t, pool, c); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("%+v: output %q, error %v; want an error with %q", c, out, err, want)
	}
}

// spend charges tokens in a way that all enforcers know when it returns.
func (r *running) spend(client string, cost int) {
	r.t.Helper()
	r.settle(r.reserve(client, 1, `"timeout":"1h"`), cost)
}

func TestRestoreIntoANewPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	const clients = 20
	forEachSharing(t, func(t *testing.T, sharing string) {
		o := enforcer.Options{Policies: budgets(t, yearlyBudget(sharing))}
		file := filepath.Join(t.TempDir(), "usage.backup")
		old := startPool(t, 3, o)
		for i := range 3 * clients {
			old[i%3].spend(fmt.Sprint("client-", i/3), 100)
		}
		old[0].spend("broke", budgetSize)
		hold := old[1].reserve("busy", 4000, `"timeout":"1h"`)
		succeeds(t, old, plugin.Backup{File: file}, "Wrote 22 records from 3 enforcers")
		if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
			t.Errorf("the file: %v, %v", info, err)
		}

		pool := startPool(t, 3, o)
		isRefused(t, pool[:2], plugin.Restore{File: file}, "needs enforcer node-2 too")
		succeeds(t, pool, plugin.Restore{File: file}, "Restored 22 records")
		succeeds(t, pool, plugin.Restore{File: file}, "Nothing was new.")
		for _, e := range pool {
			if e.tryReserve("broke", 1, `"timeout":"1h"`) != "" {
				t.Errorf("%s admits a client whose budget is used up", e.Options.Node)
			}
		}
		agree(pool, "busy", 0, 4000)

		pool[0].settle(hold, 500) // from the old pool
		pool[1].spend("client-0", 7)
		pool[2].ask(http.MethodPut, "/v1/keys", `{"namespace": "shop", "policy": "web", "limit": "tokens", "key": ["broke"]}`, new(any))
		succeeds(t, pool, plugin.Restore{File: file}, "Restored 22 records")
		agree(pool, "busy", 500, 0)
		agree(pool, "client-0", 307, 0)
		agree(pool, "broke", 0, 0)
		for i := 1; i < clients; i++ {
			agree(pool, fmt.Sprint("client-", i), 300, 0)
		}
	})
}

func TestRestoreReplacesOtherRecordsOnlyOnRequest(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o := enforcer.Options{Node: "n", Policies: budgets(t, yearlyBudget("Gossip"))}
		file := filepath.Join(t.TempDir(), "usage.backup")
		old := start(t, o)
		old.spend("alice", 100)
		succeeds(t, []*running{old}, plugin.Backup{File: file}, "Wrote 1 record from 1 enforcer")

		o.Storage = t.TempDir()
		pool := startPool(t, 3, o)
		pool[0].spend("bob", 5)
		isRefused(t, pool, plugin.Restore{File: file}, "add --replace")
		whole, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		writePolicy(t, file+".part", string(whole[:len(whole)-1]))
		isRefused(t, pool, plugin.Restore{File: file + ".part", Replace: true}, "the backup is incomplete")
		isRefused(t, pool, plugin.Restore{File: o.Policies, Replace: true}, "not a backup")
		isRefused(t, pool, plugin.Restore{File: t.TempDir(), Replace: true}, "name a regular file")
		agree(pool, "bob", 5, 0)

		succeeds(t, pool, plugin.Restore{File: file, Replace: true}, "Restored 1 record")
		agree(pool, "bob", 0, 0)
		agree(pool, "alice", 100, 0)
		succeeds(t, pool, plugin.Stored{}, "3 of 3 enforcers store their counts")
		restartAll(t, pool, false)
		pool[0].reaches("alice", 100, 0)
		pool[0].reaches("bob", 0, 0)
	})
}

func TestABackupReplacesOnlyAnOlderOneOfItsPool(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o := enforcer.Options{Node: "n", Policies: budgets(t, yearlyBudget("Gossip"))}
		file := filepath.Join(t.TempDir(), "usage.backup")
		ours := []*running{start(t, o)}
		other := []*running{start(t, o)}
		keeps := func(pool []*running, path, reason string) {
			t.Helper()
			before, _ := os.ReadFile(path)
			isRefused(t, pool, plugin.Backup{File: path}, reason)
			if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
				t.Errorf("%s has changed: %v", path, err)
			}
		}
		keeps(ours, o.Policies, "no backup")
		writePolicy(t, file, "sluice")
		keeps(ours, file, "no backup")
		writePolicy(t, file, "sluice backup\n\x00\x02")
		keeps(ours, file, "a later release")

		writePolicy(t, file, "") // as from mktemp
		succeeds(t, other, plugin.Backup{File: file}, "Wrote 0 records")
		succeeds(t, ours, plugin.Backup{File: file}, "Wrote 0 records")
		ours[0].spend("alice", 100)
		succeeds(t, ours, plugin.Backup{File: file}, "Wrote 1 record")
		ours[0].spend("bob", 100)
		succeeds(t, ours, plugin.Backup{File: file}, "Wrote 2 records")
		if err := os.Truncate(file, 60); err != nil {
			t.Fatal(err)
		}
		keeps(other, file, "another hash seed")
		succeeds(t, ours, plugin.Backup{File: file}, "Wrote 2 records")

		other[0].spend("carol", 1)
		keeps(other, file, "another hash seed")
		if left, err := os.ReadDir(filepath.Dir(file)); err != nil || len(left) != 1 {
			t.Errorf("the folder has %v: %v", left, err)
		}
	})
}

func TestRestoreBeforeThePolicies(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o := enforcer.Options{Node: "n", Policies: budgets(t, yearlyBudget("Exact"))}
		file := filepath.Join(t.TempDir(), "usage.backup")
		old := start(t, o)
		old.spend("alice", 100)
		succeeds(t, []*running{old}, plugin.Backup{File: file}, "Wrote 1 record")

		path := enforcertest.PolicyFile(t, "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: other}\nspec: {limits: [{name: l, rate: {requests: 1, per: 1s}}]}\n")
		pool := startPool(t, 3, enforcer.Options{Policies: path})
		succeeds(t, pool, plugin.Restore{File: file}, "Restored 1 record")
		if err := os.Rename(o.Policies, path); err != nil {
			t.Fatal(err)
		}
		for _, e := range pool {
			e.reaches("alice", 100, 0)
		}
	})
}

func TestABackupNeedsAllEnforcersButOne(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		const clients = 30
		o := enforcer.Options{Policies: budgets(t, yearlyBudget("Gossip"))}
		folder := t.TempDir()
		pool := startPool(t, 3, o)
		file := filepath.Join(folder, "usage.backup")
		for i := range clients {
			pool[i%2].spend(fmt.Sprint("client-", i), 100)
		}
		isRefused(t, []*running{pool[0], pool[0]}, plugin.Backup{File: file}, "only 1 of 3 enforcers answer")
		isRefused(t, pool, plugin.Backup{File: folder}, "name a regular file")
		o.Node = "stranger"
		stranger := start(t, o)
		isRefused(t, []*running{pool[0], stranger}, plugin.Backup{File: file}, "do not count together")
		if left, err := os.ReadDir(folder); err != nil || len(left) > 0 {
			t.Errorf("failed backups have left %v: %v", left, err)
		}
		pool[2].Stop()
		succeeds(t, pool, plugin.Backup{File: file}, "Wrote 30 records from 2 enforcers")
		succeeds(t, []*running{stranger}, plugin.Restore{File: file}, "Restored 30 records")
		for i := range clients {
			agree([]*running{stranger}, fmt.Sprint("client-", i), 100, 0)
		}
	})
}
