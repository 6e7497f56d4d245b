package dbsync

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// managed is a database whose administrator is not a superuser, as with a cloud provider.
type managed struct {
	t      *testing.T
	server *pgtest.Server
	admin  *pgx.Conn
}

const managedPassword = "secret"

// newManaged starts a server of its own, because the manual's roles have fixed names.
func newManaged(t *testing.T) *managed {
	m := &managed{t: t, server: pgtest.Start(t)}
	m.server.Exec("CREATE ROLE administrator LOGIN CREATEROLE CREATEDB PASSWORD '" + managedPassword + "'")
	m.server.Exec("CREATE DATABASE sluice OWNER administrator")
	m.admin = connect(t, m.url("administrator"))
	return m
}

func (m *managed) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *managed) url(role string) string {
	u, err := url.Parse(m.server.URL())
	m.must(err)
	u.User = url.UserPassword(role, managedPassword)
	u.Path = "/sluice"
	return u.String()
}

// exec runs statements as the administrator.
func (m *managed) exec(sql string) {
	m.t.Helper()
	if _, err := m.admin.Exec(m.t.Context(), sql); err != nil {
		m.t.Fatalf("%s\n%v", sql, err)
	}
}

// login sets a role's password, and returns its URL.
func (m *managed) login(role string) string {
	m.t.Helper()
	m.exec("ALTER ROLE " + role + " PASSWORD '" + managedPassword + "'")
	return m.url(role)
}

// statements returns the first group of a pattern in a page of the manual.
func (m *managed) statements(page, pattern string) string {
	m.t.Helper()
	text, err := os.ReadFile("../../../../docs/" + page)
	m.must(err)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		m.t.Fatalf("nothing in %s matches %q", page, pattern)
	}
	return string(found[1])
}

// block returns the first block of SQL after a heading.
func (m *managed) block(page, heading string) string {
	m.t.Helper()
	return m.statements(page, "(?s)# "+heading+"\n.*?```sql\n(.*?)```")
}

func TestTheManualWorksWithoutASuperuser(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	m := newManaged(t)
	m.exec(m.block("postgres.md", "Connect a pool"))
	enforcers := m.login("enforcers")
	eu := start(t, enforcers, "eu")
	eu.spend(perPool, "alice", 7)

	m.exec("REVOKE enforcers FROM CURRENT_USER") // readers of usage.md may have created the schema in another way
	m.exec(m.block("usage.md", "Create a read-only role"))
	billing := m.login("billing")
	awaitBill(t, billing, "eu pool alice 7")

	m.exec(m.statements("plans.md", `psql "\$URL" -c "(CREATE ROLE shop_team .*)"`))
	bind, write, _ := strings.Cut(m.block("postgres.md", "Tables and roles"), "\n")
	m.exec(bind)
	team := m.url("shop_team")
	_, err := connect(t, team).Exec(t.Context(), write)
	m.must(err)

	dir := t.TempDir()
	runDocumented(t, "pg_dump", enforcers, dir)
	m.exec(m.statements("postgres.md", "`(GRANT CREATE ON DATABASE .*?)`"))
	runDocumented(t, "pg_restore --clean", enforcers, dir)
	eu.spend(perPool, "alice", 1)
	awaitBill(t, billing, "eu pool alice 8")
	awaitLines(t, team, "SELECT key FROM sluice.rows", "alice")
}

func TestTheDocumentedRotationBetweenTwoUsers(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	m := newManaged(t)
	m.exec(m.block("postgres.md", "Connect a pool"))
	m.exec(m.block("postgres.md", "Rotate credentials"))
	secret := filepath.Join(t.TempDir(), "uri")
	m.must(os.WriteFile(secret, []byte(m.login("enforcers_a")), 0o600))
	eu := start(t, "", "eu", func(o *Options) { o.Source = postgres.Source{URLFile: secret} })
	eu.spend(perPool, "alice", 7)
	awaitBill(t, m.url("enforcers_a"), "eu pool alice 7")

	second := m.login("enforcers_b")
	m.must(os.WriteFile(secret, []byte(second), 0o600))
	m.exec("ALTER ROLE enforcers_a PASSWORD 'another'")
	m.server.Exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'enforcers_a'")
	awaitLines(t, second, "SELECT usename::text FROM pg_stat_activity WHERE usename = 'enforcers_a'", "")
	eu.spend(perPool, "alice", 1)
	awaitBill(t, second, "eu pool alice 8")
	m.exec("DROP ROLE enforcers_a") // fails if it owns anything
}
