package storage

import (
	"fmt"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

// The first new enforcer migrates the schema while the others use it, and while a publication covers it.
func TestUpgradeWithADatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	u := startUpgrade(t, lastRelease(t))
	old := u.enforcers[0].Binary
	u.store = store{url: url, name: "eu"}
	migrations, err := os.ReadDir("../../internal/postgres/migrations")
	u.must(err)
	migrate := func() {
		conn, err := pgx.Connect(t.Context(), url)
		u.must(err)
		defer conn.Close(t.Context())
		_, err = conn.Exec(t.Context(), "CREATE PUBLICATION warehouse FOR ALL TABLES")
		u.must(err)
		u.replace(u.enforcers[0], u.current)
		u.must(u.stage.Eventually("the migration", func() error {
			var version int
			err := conn.QueryRow(t.Context(), "SELECT version FROM sluice.schema_version").Scan(&version)
			if err == nil && version < len(migrations) {
				err = fmt.Errorf("the schema has version %d, want %d", version, len(migrations))
			}
			return err
		}))
	}
	for _, step := range []func(){u.restart, migrate, func() { u.restartWith(old) }} {
		step()
		u.use()
		u.awaitUsage(url, "limit_name", u.used)
	}
	u.awaitCounts("after a rollback")
}

func TestUpgradeWithATable(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	u := &upgrade{pool: launch(t, quotaFromTable, lastRelease(t), store{url: url, name: "eu"})}
	old := u.enforcers[0].Binary
	u.must(u.enforcers.AwaitConnected())
	u.awaitUsage(url, "limit_name", nil) // until the enforcers have created the schema
	loadTable(t, plugin.LoadTable{Table: "shop/customers", PostgresURL: url}, "key,org,quota\nalice,acme,30\n", "Loaded 1 row")
	left := int64(30)
	u.awaitQuota(u.enforcers, "alice", left)
	for _, binary := range []string{u.current, old} {
		_, err := check(u.enforcers[0], "alice", 10)
		u.must(err)
		left -= 10
		u.restartWith(binary)
		u.awaitQuota(u.enforcers, "alice", left)
	}
}
