package node_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/report"
)

const quotaFromTable = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  table: {name: customers, key: "request.headers['x-api-key']"}
  limits:
  - {name: quota, key: ["row['org']"], algorithm: FixedWindow, rate: {requests: 1, per: Year, from: {requests: "int(row['quota'])"}}}
`

// withTable returns the options of an enforcer whose table has some rows, and the path of their file.
func withTable(t *testing.T, rows string) (o enforcer.Options, path string) {
	dir := t.TempDir()
	o.Policies, path = filepath.Join(dir, "web.yaml"), filepath.Join(dir, "customers.csv")
	o.Tables = []string{"customers=" + path}
	writePolicy(t, o.Policies, quotaFromTable)
	writePolicy(t, path, rows)
	return o, path
}

func (r *running) awaitTable(what string, ok func(report.Table) bool) {
	r.t.Helper()
	enforcertest.Soon(r.t, what, func() error {
		var s report.State
		if err := r.get("/v1/state", &s); err != nil || len(s.Tables) != 1 || !ok(s.Tables[0]) {
			return fmt.Errorf("the tables are %+v (%w)", s.Tables, err)
		}
		return nil
	})
}

func TestATableFollowsItsFile(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, path := withTable(t, "org,key,quota\nacme,alice,3\n")
		r := start(t, o)
		if _, left := r.check("web", "alice", 1); left != 2 {
			t.Errorf("%d are left after the first request, want 2", left)
		}

		writePolicy(t, path, "org,key,quota\nacme,alice,5\nacme,bob\n")
		r.awaitTable("the bad row", func(t report.Table) bool { return t.Rows == 1 && strings.HasPrefix(t.Problem, path+":3: ") })
		r.sees("web", "alice", 2)

		writePolicy(t, path, "org,key,quota\nacme,alice,5\nacme,bob,5\n")
		r.sees("web", "bob", 4)
		r.awaitTable("the new rows", func(t report.Table) bool { return t.Rows == 2 && t.Problem == "" && !t.LastWrite.IsZero() })
	})
}

func TestAnOverrideWithoutARowIsReportedUntilItHasOne(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, path := withTable(t, "org,key,quota\nacme,alice,3\n")
		r := start(t, o)
		writePolicy(t, o.Policies, strings.Replace(quotaFromTable, "algorithm:", "overrides: [{key: [alice], deny: true}], algorithm:", 1))
		r.awaitTable("the warning", func(t report.Table) bool {
			return strings.HasPrefix(t.SuspectValues, "shop/web: overrides[0] of limit quota matches no row")
		})

		writePolicy(t, path, "org,key,quota\nacme,alice,3\nalice,bob,3\n")
		r.awaitTable("the end of the warning", func(t report.Table) bool { return t.SuspectValues == "" })
	})
}

func TestAFailedExportDoesNotGoIntoForce(t *testing.T) {
	const good = "key,org,quota\nalice,acme,30\nbob,globex,20\ncarol,initech,10\n"
	for want, rows := range map[string]string{
		"ends within a row":                                  strings.TrimSuffix(good, "0\n"),
		"lacks 2 of the 3 rows":                              "key,org,quota\nalice,acme,30\n",
		`has only 1 values other than 0 in the column "org"`: "key,org,quota\nalice,acme,30\nbob,NULL,20\ncarol,,5\n",
		"lacks 3 of the 3 rows":                              "key,org,quota\n",
		`lacks the columns ["org"] that limits read`:         strings.Replace(good, "org", "firm", 1),
	} {
		t.Run(want, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				o, path := withTable(t, good)
				writePolicy(t, path+".force", fmt.Sprintf("%x  an earlier version\n", sha256.Sum256([]byte(good))))
				r := start(t, o)
				writePolicy(t, path, rows)
				r.awaitTable("the reason", func(t report.Table) bool {
					return t.Rows == 3 && strings.Contains(t.Problem, want) && strings.HasSuffix(t.Problem, path+".force")
				})
				r.sees("web", "carol", 10)

				writePolicy(t, path+".force", fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(rows)), path))
				r.awaitTable("the approved rows", func(t report.Table) bool { return t.Problem == "" })
				if _, left := r.check("web", "carol", 0); left == 10 && !strings.Contains(rows, "firm") {
					t.Error("the old rows are still in force")
				}
			})
		})
	}
}

func TestANewEnforcerStaysUnreadyWithAFileThatItsPeersReject(t *testing.T) {
	const rows = "key,org,quota\nalice,acme,30\n"
	for _, breaksPolicy := range []bool{false, true} {
		enforcertest.InMemory(t, func(t *testing.T) {
			o, path := withTable(t, rows)
			good := rows
			bad := "key,org,quota\n"
			if breaksPolicy {
				path = o.Policies
				good = quotaFromTable
				bad = ""
			}
			pool := startPool(t, 2, o)
			writePolicy(t, path, bad)
			enforcertest.Soon(t, "the rejection", func() error {
				var s report.State
				if err := pool[0].get("/v1/state", &s); err != nil || s.Refused+s.Tables[0].Problem == "" {
					return fmt.Errorf("the state is %+v (%w)", s, err)
				}
				return nil
			})
			pool[1].Stop()
			restarted := launch(t, pool[1].Options)
			enforcertest.Soon(t, "the reason", func() error {
				if err := restarted.get("/readyz", nil); !strings.Contains(fmt.Sprint(err), "enforcer node-0 has rejected the ") {
					return fmt.Errorf("/readyz: %w", err)
				}
				return nil
			})
			writePolicy(t, path, good)
			restarted.AwaitReady()
			restarted.sees("web", "alice", 30)
		})
	}
}

func TestATableAboveItsBudgetDoesNotGoIntoForce(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		rows := "key,org,quota\nalice,acme,30\n"
		o, path := withTable(t, rows)
		o.TableBudgets = []string{"shop=1Mi"}
		r := start(t, o)
		for i := range 300 {
			rows += fmt.Sprintf("%d,%s,1\n", i, strings.Repeat("x", 4000))
		}
		writePolicy(t, path, rows)
		r.awaitTable("the reason", func(t report.Table) bool { return t.Rows == 1 && strings.Contains(t.Problem, "raise --table-budget") })
	})
}

func TestATableWithoutAFileIsMissing(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		o, _ := withTable(t, "")
		o.Tables = nil
		r := start(t, o)
		r.awaitTable("the remedy", func(t report.Table) bool { return t.Missing && strings.Contains(t.Problem, "--table customers=FILE") })
		if code, _ := r.check("web", "alice", 5); code != http.StatusOK {
			t.Errorf("a customer gets %d, like an unknown client", code)
		}
	})
}

func TestErrorsNameTheWrongTable(t *testing.T) {
	bad, path := withTable(t, "key,quota\n,3\n")
	database := enforcer.PostgresOptions{URL: "postgres://127.0.0.1:1/none"}
	for want, o := range map[string]enforcer.Options{
		"--table customers: " + path + ":2: the key is empty": bad,
		"write NAME=FILE":                   {Policies: bad.Policies, Tables: []string{path}},
		"--table needs --policies":          {PoolNamespace: "n", Tables: bad.Tables},
		"--table-budget needs a database":   {Policies: bad.Policies, TableBudgets: []string{"shop=1Mi"}},
		`--table-budget "shop=1MB": write`:  {Policies: bad.Policies, TableBudgets: []string{"shop=1MB"}, Postgres: database},
		`--table-budget "shop=256m": write`: {Policies: bad.Policies, TableBudgets: []string{"shop=256m"}, Postgres: database},
	} {
		if _, err := enforcer.New(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
