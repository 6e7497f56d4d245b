package storage

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

// An unknown client has no quota, so its request fails unless the table is missing.
const quotaFromTable = `  - name: quota
    key: ["row['org']"]
    algorithm: FixedWindow
    rate: {requests: 1, per: Year, from: {requests: "row['quota'] == '' ? 0 : int(row['quota'])"}}
  table: {name: customers, key: "request.headers['x-api-key']"}
`

// loadTable runs kubectl sluice table load, and checks that its output or error has a text.
func loadTable(t *testing.T, c plugin.LoadTable, rows, want string) {
	t.Helper()
	var out strings.Builder
	c.File = "-"
	err := plugin.Run(t.Context(), plugin.Options{In: strings.NewReader(rows), Out: &out, Err: &out}, c)
	if got := fmt.Sprint(out.String(), err); !strings.Contains(got, want) {
		t.Fatalf("table load: %s\nwant %s", got, want)
	}
}

// awaitQuota waits until some enforcers give an unused client a quota.
func (p *pool) awaitQuota(enforcers program.Pool, client string, want int64) {
	p.t.Helper()
	for _, e := range enforcers {
		p.must(p.stage.Eventually("the quota of "+client, func() error {
			a, err := check(e, client, 0)
			if err == nil && a.Remaining != want {
				err = fmt.Errorf("it is %d, want %d", a.Remaining, want)
			}
			return err
		}))
	}
}

// admitsWithoutTable checks that an enforcer becomes ready without the table, and reports that in its metrics.
func (p *pool) admitsWithoutTable(e *program.Enforcer) {
	p.t.Helper()
	p.must(e.AwaitReady())
	_, err := check(e, "alice", 1000)
	m, metricsErr := e.Metrics()
	p.must(errors.Join(err, metricsErr))
	if m.Sum("sluice_table_missing") != 1 || m.Sum("sluice_checks_without_table_total") != 1 {
		p.t.Errorf("%s counts %v missing tables and %v checks, want 1 of each", e.Name, m.Sum("sluice_table_missing"), m.Sum("sluice_checks_without_table_total"))
	}
}

func TestATableFromItsLoadToAnOutage(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	const customers = "key;org;quota\nalice;acme;30\nbob;globex;20\ncarol;initech;10\n"
	db := pgtest.Start(t)
	db.Exec("CREATE ROLE billing LOGIN PASSWORD 'secret'")
	team, _ := url.Parse(db.URL())
	team.User = url.UserPassword("billing", "secret")
	load := plugin.LoadTable{Table: "shop/customers", PostgresURL: team.String()}
	loadTable(t, load, customers, "start or upgrade its enforcers first")

	p := launch(t, quotaFromTable, "", store{url: db.URL(), name: "eu"})
	p.must(p.enforcers.AwaitConnected())
	p.admitsWithoutTable(p.enforcers[0])

	loadTable(t, load, customers, "run SELECT sluice.bind_role('billing', 'shop')")
	db.Exec("SELECT sluice.bind_role('billing', 'shop')")
	loadTable(t, plugin.LoadTable{Table: "bank/customers", PostgresURL: load.PostgresURL}, customers, "sluice.bind_role('billing', 'bank')")
	loadTable(t, load, customers+"dave\n", "standard input:5: the header in line 1 has 3 fields")
	loadTable(t, load, customers, "Loaded 3 rows into table shop/customers: 3 added, 0 changed, 0 deleted.")
	p.awaitQuota(p.enforcers, "alice", 30)

	loadTable(t, load, strings.TrimSuffix(customers, "0\n"), "standard input ends within a row, unlike the last file")
	loadTable(t, load, strings.Replace(customers, "org", "firm", 1), "a policy reads the column 'org'")
	loadTable(t, load, strings.Replace(customers, "20", "$20", 1), `standard input:3: column "quota" has "$20", which int() cannot read`)

	const upgrade = `{"key": "alice", "org": "acme", "quota": 50.00}`
	loadTable(t, load, upgrade, "or add --force")
	load.Force = true
	loadTable(t, load, upgrade, "0 added, 1 changed, 2 deleted.")
	written := time.Now()
	p.awaitQuota(p.enforcers, "alice", 50)
	t.Logf("the change took %v", time.Since(written))
	if _, err := check(p.enforcers[1], "bob", 1); !errors.Is(err, errDenied) {
		t.Errorf("a deleted customer: %v", err)
	}

	// The pool rolls during an outage, and each new enforcer takes the table from the others.
	db.Kill()
	for _, e := range p.enforcers {
		e.Kill()
		e.Name += "-new"
		p.must(e.Restart())
		p.must(e.AwaitReady())
		if a, err := check(e, "alice", 0); err != nil || a.Remaining != 50 {
			t.Errorf("%s answers %+v (%v)", e.Name, a, err)
		}
	}
	for _, e := range p.enforcers {
		e.Kill()
	}
	p.must(p.enforcers[0].Restart())
	p.admitsWithoutTable(p.enforcers[0])

	db.Restart()
	p.awaitQuota(p.enforcers[:1], "alice", 50)
}
