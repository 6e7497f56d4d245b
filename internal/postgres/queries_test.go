package postgres

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// databaseOfVersion returns a database with two pools and one limit.
func databaseOfVersion(t *testing.T, version int) usageDB {
	t.Helper()
	url := pgtest.Database(t)
	db := usageDB{t: t, url: url, conn: connectBare(t, url, nil)}
	wantProblem(t, migrate(t.Context(), db.conn, migrations()[:version]), "")
	db.exec(addPoolsAndLimit)
	return db
}

// addClients gives each client a key, a total, a crossing, a denial and a customer row, all at the time of an SQL expression.
// Every fifth one has a moved period, and every twentieth a record. Client 0 is alice.
func (db usageDB) addClients(first, last int, at string) {
	db.t.Helper()
	db.exec(fmt.Sprintf(`
		CREATE TEMPORARY TABLE given ON COMMIT DROP AS
		SELECT n, md5(n::text)::uuid AS counter, CASE n WHEN 0 THEN 'alice' ELSE 'client-' || n END AS key, at,
			at - interval '10 days' AS starts, at + interval '10 days' AS ends, extract(epoch FROM at)::bigint * 1000000000 AS since
		FROM generate_series(%d, %d) n, (SELECT %s::timestamptz AS at) a;
		INSERT INTO sluice.clients SELECT counter, ARRAY[key] FROM given;
		INSERT INTO sluice.totals SELECT counter, ends, starts, 1, 1, since / 86400000000000 - 1, false, 50, since FROM given;
		INSERT INTO sluice.records (counter, slice_end, since, writer, hold, limit_id, expires_at, period_start, period_end,
			tokens, version, spaces, global, rank, data)
		SELECT counter, since + 1, since, 1, 0, 1, ends, starts, ends, 10, 1, '{1}', false, '', repeat('x', 1000)::bytea FROM given WHERE mod(n, 20) = 0;
		INSERT INTO sluice.moved_periods SELECT counter, 1, starts, ends + interval '5 days', 1, false, since FROM given WHERE mod(n, 5) = 0;
		INSERT INTO sluice.crossing_rows SELECT counter, starts, 60, 80, 'eu', 1, ends, 50, at FROM given;
		INSERT INTO sluice.denial_rows SELECT n, 1, at, at, NULL, false, 'eu', 'a', 'shop', 'api', 'monthly', 'used_up', ARRAY[sluice.key_hash(key)] FROM given;
		INSERT INTO sluice.table_rows SELECT pg_current_xact_id(), at, (SELECT sluice.open_table('shop', 'customers')), false, key, '{plan,pro}' FROM given`,
		first, last, at))
	db.exec("ANALYZE")
}

// documentedQueries returns the queries in the docs that read the schema, with alice or the current time as their parameter.
func documentedQueries(t *testing.T) (queries []string) {
	t.Helper()
	pages, _ := filepath.Glob("../../docs/*.md") // the pattern is valid
	query := regexp.MustCompile("SELECT ([^`\";]*FROM sluice\\.|sluice\\.get_row)[^`\";]*")
	script := regexp.MustCompile("(?s)```sql \\S+\n.*?```") // a file for psql, with its variables
	parameters := strings.NewReplacer("$1::text", "'alice'", "($1)", "(md5('0'))", "$1", "now()")
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range query.FindAllString(script.ReplaceAllString(string(text), ""), -1) {
			queries = append(queries, parameters.Replace(found))
		}
	}
	if len(queries) < 7 {
		t.Fatalf("the pattern finds only these queries in the docs: %q", queries)
	}
	return queries
}

// pagesRead returns how many pages of the schema a role's query reads. EXPLAIN would add those of the catalog, which depend on caches.
func (db usageDB) pagesRead(role, query string) int64 {
	db.t.Helper()
	const pages = "SELECT sum(pg_stat_get_xact_blocks_fetched(oid)) FROM pg_class WHERE relnamespace = 'sluice'::regnamespace"
	db = db.another() // a session remembers the first page of each index
	defer db.conn.Close(db.t.Context())
	db.exec("BEGIN; SET LOCAL max_parallel_workers_per_gather = 0; SET LOCAL ROLE " + role)
	before := db.number(pages)
	if lines := db.lines(query); len(lines) == 0 || lines[0] == "[]" {
		db.t.Errorf("%s finds nothing", query)
	}
	return db.number(pages) - before
}

func TestDocumentedQueriesReadFewPages(t *testing.T) {
	suite.Only(t, suite.Integration)
	const small, large = 3000, 12_000 // ANALYZE reads all of these rows, so the plans do not depend on a sample
	const owner = "NONE"
	db := newUsageDB(t)
	team, _ := db.login(t, "team")
	db.exec("SELECT sluice.bind_role($1, 'shop')", team)
	db.exec("GRANT SELECT ON sluice.usage TO " + team)
	for _, table := range db.texts("SELECT tablename::text FROM pg_tables WHERE schemaname = 'sluice'") {
		db.exec("ALTER TABLE sluice." + table + " SET (autovacuum_enabled = off)") // it could change a plan
	}
	roles := map[string]string{
		"SELECT * FROM sluice.usage WHERE client = md5('0')":                                                owner,
		"SELECT * FROM sluice.namespace_usage WHERE client = md5('0')":                                      owner,
		"SELECT * FROM sluice.crossings WHERE period_end > now()":                                           owner,
		"SELECT * FROM sluice.crossings WHERE crossed_at > now() - interval '1 hour'":                       owner,
		"SELECT * FROM sluice.denials WHERE last_at > now() - interval '1 hour'":                            owner,
		"SELECT * FROM sluice.rows WHERE namespace = 'shop' AND table_name = 'customers' AND key = 'alice'": owner,
	}
	for _, query := range documentedQueries(t) {
		roles[query] = team
	}
	db.addClients(0, 1, "(now() + interval '1 day')") // within "the last hour", however long the test takes
	db.addClients(2, small, "'2021-03-15Z'")
	before := map[string]int64{}
	for query, role := range roles {
		before[query] = db.pagesRead(role, query)
	}

	db.addClients(small+1, large, "'2021-03-15Z'")
	usageOfAllClients := regexp.MustCompile(`usage_at|usage_by_day|sluice\.usage\sWHERE (namespace|period_start)`)
	for query, role := range roles {
		most := before[query] + 20 // indexes get deeper
		if usageOfAllClients.MatchString(query) {
			most = 2 * large // a lookup for each row would exceed this
		}
		pages := db.pagesRead(role, query)
		t.Logf("%d and %d pages: %s", before[query], pages, query)
		if pages > most {
			t.Errorf("%s reads %d pages with %d clients, and %d with %d, want at most %d", query, before[query], small, pages, large, most)
		}
	}
}

func TestAMigrationKeepsResultsAndTheViewsOfUsers(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := databaseOfVersion(t, 5)
	role, team := db.login(t, "team")
	reader, unbound := db.login(t, "reader")
	db.exec("SELECT sluice.bind_role($1, 'shop')", role)
	db.exec("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
	db.addClients(0, 40, "'2021-03-15Z'")
	// Crossings repeat in several pools: in a moved period, after it, and while the periods still overlap.
	db.exec(`INSERT INTO sluice.crossing_rows
		SELECT counter, period_start + later, quota, percent, other, limit_id, period_end + later, tokens, crossed_at + later
		FROM sluice.crossing_rows, unnest('{1 day,12 days,30 days}'::interval[]) later, unnest(ARRAY['eu', 'us', '']) other;
		UPDATE sluice.moved_periods SET global = true, space = 9 WHERE counter = md5('5')::uuid;
		INSERT INTO sluice.overlapping_clients SELECT md5(n::text)::uuid, 1, '-infinity' FROM generate_series(0, 40, 3) n`)
	views := append([]string{"usage"}, boundViews...)
	for _, view := range views {
		db.exec(fmt.Sprintf("CREATE VIEW public.my_%s AS SELECT * FROM sluice.%[1]s; GRANT SELECT ON public.my_%[1]s TO %s, %s", view, role, reader))
	}
	db.exec("GRANT USAGE ON SCHEMA sluice TO " + reader + "; GRANT SELECT ON sluice.usage, sluice.crossings TO " + reader)
	results := func() (all []string) {
		for _, user := range []usageDB{db, team, unbound} {
			user.exec("SET jit = off")
			for _, view := range views {
				all = append(all, user.lines("SELECT to_json(v)::text FROM public.my_"+view+" v ORDER BY 1")...)
			}
		}
		return append(all, unbound.lines("SELECT count(*) FROM sluice.usage, sluice.crossings")...)
	}

	before := results()
	wantProblem(t, migrate(t.Context(), db.conn, migrations()), "")
	if after := results(); !slices.Equal(before, after) {
		t.Errorf("the views had\n%s\nand now have\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
	}
	team.wantLines("SELECT tokens FROM sluice.usage_of(md5('0'))", "[60]")
}
