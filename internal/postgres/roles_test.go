package postgres

import (
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// login creates a role, and connects with it. Roles belong to the whole server, so the name includes the database.
func (db usageDB) login(t *testing.T, prefix string) (role string, _ usageDB) {
	t.Helper()
	u := urlOf(t, db.url)
	role = prefix + "_" + u.Path[1:]
	db.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'p'")
	u.User = url.UserPassword(role, "p")
	return role, usageDB{t: t, url: u.String(), conn: connectBare(t, u.String(), nil)}
}

// twoNamespaces returns a database with one row in each view, for shop and for bank.
func twoNamespaces(t *testing.T) usageDB {
	t.Helper()
	db := newUsageDB(t)
	other := cellAt(2, march, 20)
	other.Limit = 2
	db.put(cellAt(1, march, 10), other)
	db.exec(`INSERT INTO sluice.limits VALUES (2, 'bank', 'api', 'monthly');
		INSERT INTO sluice.crossing_rows SELECT counter, period_start, 10, 80, 'eu', limit_id, period_end, tokens, now(), NULL FROM sluice.records;
		INSERT INTO sluice.denial_rows SELECT id, 1, now(), now(), NULL, false, 'eu', 'a', namespace, policy, name, 'used_up' FROM sluice.limits;
		SELECT sluice.put_row(namespace, 'customers', 'a', '{}') FROM sluice.limits`)
	return db
}

var boundViews = []string{"crossings", "denials", "namespace_usage", "rows", "tables"}

// boundSources adds calls of the functions for bound roles. Each asks for the rows of both namespaces.
var boundSources = append([]string{
	"usage_at('2021-03-02Z')", "crossings_at('2021-03-02Z')", "crossings_since('-infinity')", "denials_since('-infinity')",
	"usage_by_day('2021-03-01', '2021-03-02')",
}, boundViews...)

func (db usageDB) wantNamespaces(want ...string) {
	db.t.Helper()
	for _, view := range boundSources {
		db.wantLines("SELECT namespace FROM sluice."+view+" ORDER BY 1", want...)
	}
	db.wantLines("SELECT namespace FROM unnest('{"+hashOf(1)+","+hashOf(2)+"}'::text[]) c, sluice.usage_of(c) ORDER BY 1", want...)
	db.wantLines("SELECT n FROM unnest('{bank,shop}'::text[]) n WHERE sluice.get_row(n, 'customers', 'a') = '{}'", want...)
}

func TestARoleUsesOnlyItsNamespaces(t *testing.T) {
	suite.Only(t, suite.Integration)
	admin := twoNamespaces(t)
	role, team := admin.login(t, "team")
	admin.exec("SELECT sluice.bind_role($1, 'shop')", role)
	admin.wantNamespaces("[bank]", "[shop]")
	team.wantNamespaces("[shop]")
	team.exec(putSQL, "a", `{"plan": "pro"}`)
	if got := team.replace("VALUES ('a', '{}')", false); got != "(0,1,0)" {
		t.Errorf("replace_rows returns %s", got)
	}
	for _, sql := range []string{
		"SELECT sluice.put_row('bank', 'customers', 'a', NULL)",
		copySQL + "VALUES ('b', '{}'); SELECT sluice.replace_rows('bank', 'customers', true)",
		"SELECT sluice.write_rows('bank', 'customers', '{a}', NULL, true)",
	} {
		wantProblem(t, team.try(sql), "is not bound to the namespace bank")
	}
	wantProblem(t, team.try("SELECT sluice.bind_role($1, 'bank')", role), "permission denied")
	team.wantLines(`SELECT string_agg(relname, ' ' ORDER BY relname), bool_or(has_table_privilege(oid, 'INSERT, UPDATE, DELETE, TRUNCATE'))
		FROM pg_class WHERE relnamespace = 'sluice'::regnamespace AND relkind IN ('r', 'v') AND has_table_privilege(oid, 'SELECT, INSERT, UPDATE, DELETE')`,
		"[crossings denials namespace_usage own_table_readers rows tables f]")

	admin.exec("SELECT sluice.bind_role($1, 'bank'), sluice.unbind_role($1, 'shop')", role)
	team.wantNamespaces("[bank]")
	admin.exec("SET ROLE " + role)
	admin.wantNamespaces("[bank]")
	wantProblem(t, admin.try(putSQL, "a", nil), "is not bound to the namespace shop")
	admin.exec("RESET ROLE")

	member, colleague := admin.login(t, "member")
	admin.exec("GRANT " + role + " TO " + member)
	colleague.wantNamespaces("[bank]")

	wantProblem(t, admin.try("SELECT sluice.unbind_role($1, 'shop')", role), "is not bound")
	wantProblem(t, admin.try("SELECT sluice.bind_role('public', 'shop')"), "there is no role")
	wantProblem(t, admin.try("SELECT sluice.bind_role($1, 'shop, bank')", role), "once for each namespace")
	admin.exec("SELECT sluice.unbind_role($1, 'bank')", role)
	team.exec("DISCARD TEMP")
	admin.exec("DROP ROLE " + role) // fails while it has a privilege
}

// failsForBank is a filter whose error would quote the other namespace.
const failsForBank = "replace(namespace, 'shop', '1')::integer = 1"

func TestAPlanOfAnotherRoleShowsNoOtherNamespace(t *testing.T) {
	suite.Only(t, suite.Integration)
	admin := twoNamespaces(t)
	role, _ := admin.login(t, "team")
	admin.exec("SELECT sluice.bind_role($1, 'shop')", role)
	for _, view := range boundViews {
		admin.exec("PREPARE of_" + view + " AS SELECT namespace FROM sluice." + view + " WHERE " + failsForBank)
		admin.exec("EXPLAIN EXECUTE of_" + view) // caches the plan
		admin.exec("SET ROLE " + role)
		admin.wantLines("EXECUTE of_"+view, "[shop]")
		admin.exec("RESET ROLE")
	}
}

func TestCodeOfARoleGetsNoOtherRights(t *testing.T) {
	suite.Only(t, suite.Integration)
	admin := twoNamespaces(t)
	role, team := admin.login(t, "team")
	admin.exec("SELECT sluice.bind_role($1, 'shop')", role)
	team.exec(`CREATE FUNCTION pg_temp.whoami() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN current_user; END';
		CREATE TEMPORARY VIEW sluice_rows AS SELECT 'a' AS key, jsonb_build_object('user', pg_temp.whoami()) AS data;
		SELECT sluice.replace_rows('shop', 'customers')`)
	team.wantRows(`[a {"user": "` + role + `"}]`)

	team.exec(`CREATE FUNCTION pg_temp.is_shop(text) RETURNS boolean LANGUAGE plpgsql COST 0.0001
		AS $$BEGIN ASSERT $1 = 'shop', 'a filter has seen ' || $1; RETURN true; END$$`)
	for _, view := range boundSources {
		team.wantLines("SELECT namespace FROM sluice."+view+" WHERE pg_temp.is_shop(namespace)", "[shop]")
		team.wantLines("SELECT namespace FROM sluice."+view+" WHERE "+failsForBank, "[shop]")
	}
	admin.wantLines(`SELECT proname FROM pg_proc WHERE pronamespace = 'sluice'::regnamespace AND (prosecdef OR proname = 'checked_fields')
		AND 'search_path=pg_catalog, pg_temp' = ANY (proconfig) IS NOT TRUE`)
}

// A plan counts and estimates the rows that each step finds. So it must be the same for a value of another namespace as for none.
func TestAQueryPlanRevealsNoOtherNamespace(t *testing.T) {
	suite.Only(t, suite.Integration)
	admin := twoNamespaces(t)
	role, team := admin.login(t, "team")
	admin.exec("SELECT sluice.bind_role($1, 'shop')", role)
	admin.exec(`INSERT INTO sluice.clients (counter, key) VALUES ('` + hashOf(2) + `', '{secret}');
		UPDATE sluice.limits SET policy = 'secret' WHERE namespace = 'bank';
		UPDATE sluice.denial_rows SET key = '{secret}', policy = 'secret' WHERE namespace = 'bank';
		SELECT sluice.put_row('bank', 'secret', 'secret', '{}'), sluice.put_row('bank', 'customers', 'secret', '{}');
		-- A frequent value gets its own estimate.
		INSERT INTO sluice.denial_rows SELECT n, 1, now(), now(), NULL, false, 'eu', 'a', 'bank', 'secret', 'monthly', 'used_up' FROM generate_series(3, 99) n;
		ANALYZE`)
	for _, settings := range []string{"", "SET enable_seqscan = off", "SET enable_nestloop = off"} {
		team.exec("RESET ALL; SET jit = off; " + settings)
		for _, query := range []string{
			"namespace_usage WHERE key = '{secret}'", "namespace_usage WHERE key[1] = 'secret'", "namespace_usage WHERE policy = 'secret'",
			"namespace_usage WHERE client = '" + hashOf(2) + "'", "crossings WHERE key = '{secret}'", "crossings WHERE policy = 'secret'",
			"denials WHERE key = '{secret}'", "denials WHERE policy = 'secret'",
			"rows WHERE key = 'secret'", "rows WHERE table_name = 'secret'", "tables WHERE table_name = 'secret'",
			"crossings WHERE client = '" + hashOf(2) + "'", "usage_of('" + hashOf(2) + "')", "usage_at('2021-03-02Z') WHERE key = '{secret}'",
			"usage_by_day('2021-03-01', '2021-03-02') WHERE key = '{secret}'",
		} {
			absent := strings.NewReplacer("secret", "absent", hashOf(2), hashOf(3))
			plan := func(query string) string {
				lines := team.texts("EXPLAIN (ANALYZE, BUFFERS off, TIMING off, SUMMARY off) SELECT * FROM sluice." + query)
				return absent.Replace(strings.Join(lines, "\n"))
			}
			for _, user := range []usageDB{admin, team} {
				if text := strings.Join(user.texts("EXPLAIN SELECT * FROM sluice."+query), "\n"); strings.Contains(text, "Filter: false") {
					t.Errorf("the plan for %s still has the half of the view that is for other roles:\n%s", query, text)
				}
			}
			if with, without := plan(query), plan(absent.Replace(query)); with != without {
				t.Errorf("%s; the plan for %s is\n%s\nand for a value that does not exist\n%s", settings, query, with, without)
			}
		}
	}
}

func TestARoleNeedsNoRightOfPublic(t *testing.T) {
	suite.Only(t, suite.Integration)
	admin := twoNamespaces(t)
	role, team := admin.login(t, "team")
	admin.exec("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA sluice FROM PUBLIC")
	admin.exec("SELECT sluice.bind_role($1, 'shop')", role)
	admin.exec(addReader, 1<<20)
	for _, view := range boundViews {
		team.exec("SELECT * FROM sluice." + view)
	}
	team.wantNamespaces("[shop]")
	team.exec(putSQL, "a", "{}")
	team.exec("SELECT sluice.note_file_end('shop', 'customers', false)")
	if got := team.replace(`VALUES ('a', '{"org": "acme"}')`, false); got != "(0,1,0)" {
		t.Errorf("replace_rows returns %s", got)
	}
}

func TestTheRoleOfEnforcersUsesAllNamespaces(t *testing.T) {
	suite.Only(t, suite.Integration)
	text := pgtest.Database(t)
	admin := usageDB{t: t, url: text, conn: connectBare(t, text, nil)}
	owner, enforcer := admin.login(t, "owner")
	role, team := admin.login(t, "team")
	admin.exec("CREATE SCHEMA sluice AUTHORIZATION " + owner)
	enforcer = enforcer.another()
	enforcer.exec(putSQL, "a", "{}")
	enforcer.exec("SELECT sluice.bind_role($1, 'shop'), sluice.bind_role($2, 'shop'), sluice.unbind_role($2, 'shop')", role, owner)
	team.exec(putSQL, "b", "{}")
	enforcer.wantRows("[a {}]", "[b {}]")
}

func TestWritingThroughAPooler(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := newUsageDB(t)
	pooled := pgtest.Bouncer(t, db.url, "pool_mode = transaction", "server_round_robin = 1")
	openBackends(t, pooled, 2)
	conn := connectBare(t, pooled, nil)
	for range 4 {
		mustExec(t, conn, "BEGIN")
		mustExec(t, conn, copySQL+"VALUES ('a', '{}')")
		mustExec(t, conn, "SELECT sluice.replace_rows('shop', 'customers'); COMMIT")
		mustExec(t, conn, "SELECT sluice.put_row('shop', 'customers', 'b', '{}')")
	}
	db.wantRows("[a {}]", "[b {}]")
}
