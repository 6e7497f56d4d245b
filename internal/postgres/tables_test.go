package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	putSQL  = "SELECT sluice.put_row('shop', 'customers', $1, $2::text::jsonb)"
	copySQL = "CREATE TEMPORARY TABLE sluice_rows (key text, data jsonb) ON COMMIT DROP; INSERT INTO sluice_rows "
)

func (db usageDB) try(sql string, args ...any) error {
	_, err := db.conn.Exec(db.t.Context(), sql, args...)
	return err
}

func (db usageDB) wantLines(sql string, want ...string) {
	db.t.Helper()
	if got := db.lines(sql); !slices.Equal(got, want) {
		db.t.Errorf("%s returns\n%q, want\n%q", sql, got, want)
	}
}

func (db usageDB) wantRows(want ...string) {
	db.t.Helper()
	db.wantLines("SELECT key, data FROM sluice.rows ORDER BY key", want...)
}

// replace calls replace_rows with the result of a query, and returns the counts or the error.
func (db usageDB) replace(rows string, force bool) (counts string) {
	err := pgx.BeginFunc(db.t.Context(), db.conn, func(tx pgx.Tx) error {
		db.exec(copySQL + rows)
		return tx.QueryRow(db.t.Context(), "SELECT sluice.replace_rows('shop', 'customers', $1)::text", force).Scan(&counts)
	})
	if err != nil {
		return err.Error()
	}
	return counts
}

func TestPutRow(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(putSQL, "a", `{"plan": "free"}`)
	db.exec(putSQL, "a", `{"n": 12345678901234567890, "on": true, "x": null, "ü": "\"ß\""}`)
	db.exec(putSQL, "b", `{}`)
	db.exec(putSQL, "c", `{}`)
	db.exec(putSQL, "c", nil)
	db.wantRows(`[a {"n": "12345678901234567890", "on": "true", "ü": "\"ß\""}]`, "[b {}]")

	for data, want := range map[string]string{
		`[1]`: "row 'k': the data is a JSON array", `null`: "the data is a JSON null",
		`{"a": 1, "b": {}}`: "row 'k': the column 'b' is a JSON object", `{"b": [1]}`: "the column 'b' is a JSON array",
	} {
		wantProblem(t, db.try(putSQL, "k", data), want)
	}
	wantProblem(t, db.try(putSQL, nil, "{}"), "the key is empty")
	wantProblem(t, db.try("SELECT sluice.put_row('shop', 'Customers', 'k', '{}')"), "no policy can read the table 'Customers'")
	wantProblem(t, db.try("SELECT sluice.put_row(NULL, 'customers', 'k', '{}')"), "no policy can read")
}

func TestRowsHaveTheBoundsOfEnforcers(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	check := func(key string, fields ...table.Field) {
		t.Helper()
		data := map[string]string{}
		want := ""
		for _, f := range fields {
			data[f.Column] = f.Value
		}
		if err := table.Check(key, fields); err != nil {
			want = err.Error()
		}
		wantProblem(t, db.try("SELECT sluice.put_row('shop', 'customers', $1, $2)", key, data), want)
	}
	check("")
	for excess := range 2 {
		check("ü" + strings.Repeat("k", table.MaxKeyBytes-2+excess))
		check("k", table.Field{Column: "ü", Value: strings.Repeat("v", table.MaxRowBytes-2+excess)})
		var fields []table.Field
		for i := range table.MaxColumns + excess {
			fields = append(fields, table.Field{Column: fmt.Sprint(i), Value: "v"})
		}
		check("k", fields...)
	}
}

func TestReplaceRows(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	for _, step := range []struct {
		rows  string
		force bool
		want  string
	}{
		{`SELECT i, jsonb_build_object('n', i) FROM generate_series(1, 10002) i`, false, "(10002,0,0)"},
		{`SELECT i, jsonb_build_object('n', i) FROM generate_series(1, 5000) i`, false, "would delete 5002 of the 10002 rows of the table shop/customers"},
		{`SELECT i, jsonb_build_object('n', i) FROM generate_series(1, 4) i`, true, "(0,0,9998)"},
		{`VALUES ('1', '{"n": "1"}'), ('2', '{"n": 7}'), ('5', '{}')`, false, "(1,1,2)"},
		{`VALUES ('1', '{}'), ('2', '{}'), ('2', '{}')`, false, "row '2': the key appears 2 times"},
		{`VALUES ('1', '{}'), ('2', NULL)`, false, "row '2': the data is NULL"},
		{`VALUES ('1', '{}'), ('2', '{}'), (NULL, '{}')`, false, "the key is empty"},
		{`VALUES ('1', '{}'), ('2', '{"a": []}')`, false, "row '2': the column 'a' is a JSON array"},
	} {
		if got := db.replace(step.rows, step.force); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.rows, got, step.want)
		}
	}
	db.wantRows(`[1 {"n": "1"}]`, `[2 {"n": "7"}]`, "[5 {}]")
	db.wantLines("SELECT key FROM sluice.table_rows JOIN sluice.table_heads USING (tx) ORDER BY key", "[2]", "[3]", "[4]", "[5]")
	wantProblem(t, db.try("SELECT sluice.replace_rows('shop', 'customers')"), "run CREATE TEMPORARY TABLE sluice_rows")
}

// addReader says that a pool reads the column org, and has $1 bytes for the table.
const addReader = `
	WITH wanted AS (INSERT INTO sluice.wanted_tables VALUES ('shop', 'customers', now()))
	INSERT INTO sluice.table_readers VALUES ('shop', 'customers', 'eu', '{org}', '{}', '{}', '{}', $1, now())`

func TestRowsThatReadersCannotUseNeedForce(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(addReader, 1000)
	const good, renamed = `VALUES ('a', '{"org": "acme"}')`, `VALUES ('a', '{"firm": "acme"}')`
	const large = `VALUES ('a', jsonb_build_object('org', repeat('x', 1000)))`
	for _, c := range []struct {
		rows  string
		force bool
		want  string
	}{
		{renamed, false, "(1,0,0)"}, // no value gets lost
		{good, false, "(0,1,0)"},
		{renamed, false, "a policy reads the column 'org', and the new rows of the table shop/customers have only {firm}"},
		{`VALUES ('a', '{"org": null}')`, false, "would have only 0 values other than 0, instead of 1"},
		{`VALUES ('a', '{"org": "\\N"}')`, false, "would have only 0 values other than 0, instead of 1"},
		{`VALUES ('a', '{"org": 0}')`, false, "would have only 0 values other than 0, instead of 1"},
		{large, false, "the budget of its namespace leaves 1000 bytes in the pool eu"},
		{large, true, "(0,1,0)"},
		{renamed, true, "(0,1,0)"},
	} {
		if got := db.replace(c.rows, c.force); !strings.Contains(got, c.want) {
			t.Errorf("%s with force %t returns %s, want %s", c.rows, c.force, got, c.want)
		}
	}
}

func TestAnExportThatEmptiesAColumnOfCreditsNeedsForce(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(addReader, 10_000)
	db.exec("UPDATE sluice.table_readers SET credits = '{pack}'")
	withPacks := func(packs string) string { // of the first of nine rows
		return "SELECT n, jsonb_strip_nulls(jsonb_build_object('org', n, 'pack', ('{" + packs + "}'::text[])[n])) FROM generate_series(1, 9) n"
	}
	for _, c := range []struct {
		packs string
		force bool
		want  string
	}{
		{"a,b,c", false, "(9,0,0)"},
		{`"","",c`, false, "credits depend on the column 'pack' of the table shop/customers, and 2 of the 3 rows with a value would lose it"},
		{"", false, "3 of the 3 rows"},
		{`"NULL",#N/A,0`, false, "2 of the 3 rows"},
		{`d,"",f`, false, "(0,3,0)"},
		{"", true, "(0,3,0)"},
	} {
		if got := db.replace(withPacks(c.packs), c.force); !strings.Contains(got, c.want) {
			t.Errorf("the packs %s with force %t return %s, want %s", c.packs, c.force, got, c.want)
		}
	}
}

func TestTheChecksOfAnExportFindColumnsInAnotherCase(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(addReader, 1000)
	db.exec("UPDATE sluice.table_readers SET columns = '{pack,quota}', credits = '{pack}'")
	rows := func(pack, quota string) string {
		return fmt.Sprintf("VALUES ('a', '{%s, %s}'), ('b', '{%[2]s}'), ('c', '{%[2]s}')", pack, quota)
	}
	for name, c := range map[string]struct{ next, want string }{
		"the case changes": {rows(`"PACK": "june"`, `"QUOTA": 1`), "(0,3,0)"},
		"a column is gone": {rows(`"Pack": "june"`, `"name": "x"`), "a policy reads the column 'quota', and"},
		"two match":        {rows(`"Pack": "june"`, `"Quota": 1, "QUOTA": 1`), "a policy reads the column 'quota', and"},
		"only zeros":       {rows(`"Pack": "june"`, `"QUOTA": 0`), "only 0 values other than 0, instead of 3"},
		"no pack is left":  {rows(`"Pack": ""`, `"Quota": 1`), "credits depend on the column 'pack'"},
	} {
		db.replace(rows(`"Pack": "june"`, `"Quota": 1`), true)
		if got := db.replace(c.next, false); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestRowsMayOmitEmptyFields(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(addReader, 1000)
	db.exec("UPDATE sluice.table_readers SET columns = '{quota,topUp,trial}'")
	rows := func(first, others string) string {
		return fmt.Sprintf("VALUES ('a', '{%s}'), ('b', '{%s}'), ('c', '{%[2]s}')", first, others)
	}
	const usual = `"quota": 1, "name": "x"`
	first := rows(usual+`, "topUp": 5`, usual)
	for name, c := range map[string]struct{ old, next, want string }{
		"the last top-up ends":    {first, rows(usual, usual), "(0,1,0)"},
		"a first trial begins":    {first, rows(usual+`, "trial": 1`, usual), "(0,1,0)"},
		"a field is always null":  {first, rows(usual+`, "note": null`, usual), "(0,1,0)"},
		"a rare field is renamed": {first, rows(usual+`, "top_up": 5`, usual), "a policy reads the column 'topUp'"},
		"a usual field is gone":   {first, rows(`"topUp": 5`, ""), "a policy reads the column 'quota'"},
		"CSV drops a rare column": {rows(`"topUp": 5`, `"topUp": ""`), rows("", ""), "a policy reads the column 'topUp'"},
	} {
		db.replace(c.old, true)
		if got := db.replace(c.next, false); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestACopyKeepsNewerRows(t *testing.T) {
	suite.Only(t, suite.Integration)
	job := newUsageDB(t)
	billing := job.another()
	job.replace(`VALUES ('upgraded', '{"plan": "free"}'), ('left', '{}'), ('other', '{}')`, false)
	job.exec("BEGIN; " + copySQL + `VALUES ('upgraded', '{"plan": "free"}'::jsonb), ('left', '{}'), ('other', '{"a": "b"}')`)
	billing.exec(putSQL, "upgraded", `{"plan": "pro"}`)
	billing.exec(putSQL, "left", nil)
	billing.exec(putSQL, "joined", `{}`)
	job.exec("SELECT sluice.replace_rows('shop', 'customers'); COMMIT")
	job.wantRows("[joined {}]", `[other {"a": "b"}]`, `[upgraded {"plan": "pro"}]`)

	job.replace(`VALUES ('upgraded', '{}'), ('other', '{}')`, false)
	job.wantRows("[other {}]", "[upgraded {}]")
}

func TestWritersDoNotDeadlock(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	var writers sync.WaitGroup
	for w := range 4 {
		db := db.another()
		writers.Go(func() {
			for round := range 10 {
				sql := "BEGIN;"
				for i := range 4 { // each writer has another order of tables and keys
					sql += fmt.Sprintf("SELECT sluice.put_row('shop', 't%d', 'k%d', '{}');", (w+i)%2, (w+i)%4)
				}
				sql += copySQL + "VALUES ('a', '{}'); SELECT sluice.replace_rows('shop', 'copy');"
				wantProblem(t, db.try(sql+fmt.Sprintf("SELECT sluice.put_row('shop', 't0', '%d-%d', '{}'); COMMIT", w, round)), "")
			}
		})
	}
	writers.Wait()
	db.wantLines("SELECT table_name, row_count FROM sluice.tables ORDER BY 1", "[copy 1]", "[t0 42]", "[t1 2]")
}

func TestAMisspelledTableIsVisible(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec("INSERT INTO sluice.wanted_tables VALUES ('shop', 'customers', now())")
	var notices []string
	config, _ := pgx.ParseConfig(db.url)
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices = append(notices, n.Message) }
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	mustExec(t, conn, "SELECT sluice.put_row('shop', 'custmers', 'a', '{}')")
	db.wantLines("SELECT table_name, row_count, wanted_at IS NOT NULL FROM sluice.tables ORDER BY 1", "[custmers 1 f]", "[customers  t]")
	mustExec(t, conn, "SELECT sluice.put_row('shop', 'customers', 'a', '{}')")
	if len(notices) != 1 || !strings.Contains(notices[0], "no policy reads the table shop/custmers") {
		t.Errorf("the notices are %q, want one about the misspelled table", notices)
	}
}

func TestCleanupDeletesMarkersAndCrossings(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.exec(putSQL, "stays", "{}")
	db.exec(putSQL, "deleted", nil)
	db.exec("UPDATE sluice.table_rows SET changed_at = $1", march)
	db.exec("INSERT INTO sluice.wanted_tables VALUES ('shop', 'customers', $1)", march)
	db.exec("INSERT INTO sluice.crossing_rows VALUES ($1, $2, 100, 80, 'eu', 1, $2, 80, $2, NULL)", hashOf(1), march)
	db.beat(beat{pool: "eu", node: "a", seen: march, written: march, retention: 2 * day})
	const counts = `SELECT (SELECT count(*) FROM sluice.wanted_tables), (SELECT count(*) FROM sluice.table_rows), (SELECT count(*) FROM sluice.crossings)`
	for i, want := range []string{"[1 2 1]", "[0 2 1]", "[0 1 1]", "[0 1 0]"} {
		db.cleanUp(march.Add([]time.Duration{time.Minute, 23 * time.Hour, 25 * time.Hour, 49 * time.Hour}[i]))
		db.wantLines(counts, want)
	}
}
