package postgres

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestUsageOfHolds(t *testing.T) {
	suite.Only(t, suite.Integration)
	type rows = []recordRow
	cell := cellAt(1, march, 100)
	tests := map[string]struct {
		rows   rows
		tokens int64
	}{
		"an open hold":                  {rows{cell.holding(2, 0)}, 100},
		"an estimate that stays":        {rows{cell.holding(2, 50)}, 150},
		"a renewed hold":                {rows{cell.holding(2, 50), cell.renewal(2)}, 150},
		"a settled hold":                {rows{cell.holding(2, 0), cell.receipt(2, 7)}, 107},
		"a settled estimate":            {rows{cell.holding(2, 50), cell.receipt(2, 7)}, 107},
		"a receipt without its cell":    {rows{cell.receipt(2, 7)}, 7},
		"a receipt before its hold":     {rows{cell, cell.receipt(2, 7)}, 107},
		"an absorbed receipt":           {rows{cell.changed(107, 2), cell.receipt(2, 7)}, 107},
		"a reset":                       {rows{cell, resetOf(1, march.Add(time.Hour))}, 100},
		"a row without a period":        {rows{cell.unbilled()}, 0},
		"a refund":                      {rows{cellAt(1, march, -5)}, -5},
		"a row that two pools have got": {rows{cell.in(spaceEU, spaceUS)}, 100},
	}
	shared := newUsageDB(t)
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			db := shared.cleared(t)
			db.put(tc.rows...)
			if got := db.tokens(); got != tc.tokens {
				t.Errorf("%d tokens, want %d", got, tc.tokens)
			}
		})
	}
}

// lines returns the result of a query as psql prints it, in UTC.
func (db usageDB) lines(sql string, args ...any) []string {
	db.t.Helper()
	db.exec("SET timezone = 'UTC'")
	return queryAll(db, func(row pgx.CollectableRow) (string, error) {
		return fmt.Sprintf("%s", row.RawValues()), nil
	}, sql, append([]any{pgx.QueryResultFormats{pgx.TextFormatCode}}, args...)...)
}

func TestUsageColumns(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	key := limit.Key{Hi: 0x0123456789abcdef, Lo: 0xa}
	named, unknown := cellAt(0, march, 1), cellAt(3, march, 8)
	named.Counter = key.String()
	unknown.Limit = 77
	db.put(named, cellAt(2, march, 2).in(spaceGlobal, spaceEU), cellAt(2, march.Add(day), 4).in(spaceGlobal, spaceUS), unknown.in(spaceUS), cellAt(4, march, 0))
	db.exec("INSERT INTO sluice.clients (counter, key) VALUES ($1, '{alice,GET}')", named.Counter)
	const period = " 2021-03-01 00:00:00+00 2021-04-01 00:00:00+00 "
	want := []string{
		"[eu shop api monthly " + key.String() + " {alice,GET}" + period + "1]",
		"[ shop api monthly " + hashOf(2) + " " + period + "6]",
		"[us    " + hashOf(3) + " " + period + "8]",
	}
	for _, when := range []string{"before", "after"} {
		if got := db.lines("SELECT * FROM sluice.usage ORDER BY client"); !slices.Equal(got, want) {
			t.Errorf("%s the cleanup:\n%q, want\n%q", when, got, want)
		}
		db.cleanUp(march.Add(10 * day))
	}
	db.expect("in the end", 0, 15)
}

// TestUsagePage runs the SQL of docs/usage.md.
func TestUsagePage(t *testing.T) {
	suite.Only(t, suite.Integration)
	page, err := os.ReadFile("../../docs/usage.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	const odd = `o'brien"; --`
	examples := []struct {
		args []any
		want []string
	}{
		{nil, []string{"[" + odd + " 30]", "[berlin 7]", "[bob 5]", "[denver 3]"}},
		{[]any{odd}, []string{"[monthly 2021-03-01 00:00:00+00 30]", "[monthly 2021-04-01 00:00:00+00 40]"}},
		{[]any{march.Add(day)}, []string{"[shop api monthly (global) 1 5]", "[shop api monthly eu 3 20]", "[shop api monthly us 1 20]"}},
	}
	if len(blocks) != 3+len(examples) {
		t.Fatalf("the page has %d blocks of SQL, want a role, the invoices, %d examples, and the days", len(blocks), len(examples))
	}
	db := newUsageDB(t)
	db.put(cellAt(1, march, 10), cellAt(1, march.Add(9*day), 20).in(spaceUS), cellAt(1, march.Add(40*day), 40), cellAt(2, march, 5).in(spaceGlobal))
	db.exec("INSERT INTO sluice.clients (counter, key) VALUES ($1, ARRAY[$2]), ($3, '{bob}')", hashOf(1), odd, hashOf(2))
	for client, zone := range map[int]struct {
		name   string
		offset time.Duration
		tokens int64
	}{3: {"berlin", time.Hour, 7}, 4: {"denver", -7 * time.Hour, 3}} {
		for _, c := range []recordRow{cellAt(client, march.Add(-9*day), 100), cellAt(client, march.Add(day), zone.tokens), cellAt(client, march.Add(40*day), 200)} {
			c.PeriodStart, c.PeriodEnd = c.PeriodStart.Add(-zone.offset), c.PeriodEnd.Add(-zone.offset)
			db.put(c)
		}
		db.exec("INSERT INTO sluice.clients (counter, key) VALUES ($1, ARRAY[$2])", hashOf(client), zone.name)
	}
	db.cleanUp(march.Add(3 * day))
	db.wantLines(blocks[len(blocks)-1][1],
		"[2021-03-01 bob 5]", "[2021-03-01 "+odd+" 10]", "[2021-03-02 berlin 7]", "[2021-03-02 denver 3]", "[2021-03-10 "+odd+" 20]")

	role := "billing_" + db.conn.Config().Database // roles belong to the whole server
	db.exec("CREATE ROLE enforcers_of_" + role)
	db.exec(strings.NewReplacer("billing", role, "enforcers", "enforcers_of_"+role).Replace(blocks[0][1]))
	db.exec("SET ROLE " + role)
	db.wantLines("SELECT sum(tokens) FROM ("+strings.TrimSuffix(blocks[1][1], ";\n")+") invoices", "[685]")
	for i, e := range examples {
		if got := db.lines(blocks[2+i][1], e.args...); !slices.Equal(got, e.want) {
			t.Errorf("example %d returns %q, want %q", i+1, got, e.want)
		}
	}
	db.exec("RESET ROLE; DELETE FROM sluice.clients WHERE key = '{bob}'; SET ROLE " + role)
	db.wantLines("SELECT sum(tokens) FROM ("+strings.TrimSuffix(blocks[1][1], ";\n")+") invoices WHERE customer IS NULL", "[5]")
	readable := db.texts(`SELECT relname::text FROM pg_class WHERE relnamespace = 'sluice'::regnamespace AND has_any_column_privilege(oid, 'SELECT')`)
	if !slices.Equal(readable, []string{"usage"}) {
		t.Errorf("the role can read %q, want only the view", readable)
	}
	if err := Maintain(t.Context(), db.conn, march); code(err) != "42501" {
		t.Errorf("the role's cleanup returns %v, want that it lacks the privilege", err)
	}
}

func TestUsageFiltersHaveIndexes(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	db.fillUsage(100)
	db.exec("SET enable_seqscan = off; SET jit = off") // the tables are small
	for filter, indexes := range map[string][]string{
		"client = md5('7')":            {"records_encode_idx", "totals_encode_idx"},
		"key = '{client-7}'":           {"clients_key_idx"},
		"period_start = '2021-02-01Z'": {"records_period_start_limit_id_idx", "totals_period_start_limit_id_idx"},
	} {
		plan := strings.Join(db.texts("EXPLAIN SELECT * FROM sluice.usage WHERE "+filter), "\n")
		for _, index := range indexes {
			if !strings.Contains(plan, index) {
				t.Errorf("the plan for %s lacks %s:\n%s", filter, index, plan)
			}
		}
	}
}

// The statistics lack the latest periods, so the planner expects one row of each table.
func TestUsageOfANewPeriodIsNotQuadratic(t *testing.T) {
	suite.Only(t, suite.Integration)
	const clients = 500
	db := newUsageDB(t)
	db.fillUsage(clients)
	db.exec(`UPDATE sluice.records SET period_start = '2021-03-20Z' WHERE writer = 1;
		UPDATE sluice.totals SET period_start = '2021-03-20Z' WHERE period_start = '2021-03-01Z'`)
	plan := strings.Join(db.texts("EXPLAIN ANALYZE SELECT * FROM sluice.usage WHERE period_start = '2021-03-20Z'"), "\n")
	for _, match := range regexp.MustCompile(`Rows Removed by Join Filter: (\d+)`).FindAllStringSubmatch(plan, -1) {
		if rows, _ := strconv.Atoi(match[1]); rows >= clients*clients {
			t.Errorf("the plan compares each record with each total:\n%s", plan)
		}
	}
}

// The tutorial runs this job too, but has no usage in a period that has ended.
func TestTheRolloverJobOfThePlansPage(t *testing.T) {
	suite.Only(t, suite.Integration)
	job := recipe(t, "rollover.sql")
	db := newUsageDB(t)
	role, team := db.login(t, "team")
	db.exec("SELECT sluice.bind_role($1, 'shop')", role)
	april30 := time.Date(2021, 4, 30, 0, 0, 0, 0, time.UTC)
	for n, c := range []struct {
		name, since string
		day, used   int64
	}{
		{"active", "2021-01-30", 30, 300},
		{"heavy", "2021-01-30", 30, 1500},
		{"idle", "2021-01-30", 30, 0},
		{"last-day", "2021-01-31", 31, 400},
		{"new", "2021-04-30", 30, 0},
		{"other-day", "2021-01-29", 29, 0},
		{"without-rollover", "", 30, 0},
	} {
		team.exec(putSQL, c.name, fmt.Sprintf(`{"org": %q, "quota": 1000, "day": %d, "rolloverSince": %q}`, c.name, c.day, c.since))
		db.exec("INSERT INTO sluice.clients (counter, key) VALUES ($1, ARRAY[$2])", hashOf(n), c.name)
		db.put(
			cellAt(n, april30.Add(-5*day), c.used).during(april30.AddDate(0, -1, 0), april30),
			cellAt(n, april30, 50).during(april30, april30.AddDate(0, 1, 0)),
		)
	}
	for range 2 { // a repeated job changes nothing
		team.exec(strings.ReplaceAll(job, ":'day'", "'2021-04-30'"))
		team.wantLines("SELECT key, data ->> 'carry', data ->> 'carryFor' FROM sluice.rows WHERE data ? 'carry' ORDER BY key",
			"[active 700 2021-04-30]", "[heavy 0 2021-04-30]", "[idle 1000 2021-04-30]", "[last-day 600 2021-04-30]")
	}
}
