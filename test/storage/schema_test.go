package storage

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

func TestUpgradeWithADatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	eachReleaseAfter(t, beforeRecords, upgradeWithADatabase)
}

// The first new enforcer migrates the schema while the others use it.
func upgradeWithADatabase(t *testing.T, commit string) {
	url := pgtest.Database(t)
	u := startUpgrade(t, commit)
	old := u.enforcers[0].Binary
	u.store = store{url: url, name: "eu"}
	for _, step := range []func(){u.restart, func() { u.replace(u.enforcers[0], u.current) }, func() { u.restartWith(old) }} {
		step()
		u.use()
		u.awaitUsage(url, "limit_name", u.used)
	}
	u.awaitCounts("after a rollback")
}

func TestUpgradeWithATable(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	eachReleaseAfter(t, beforeTables, func(t *testing.T, commit string) {
		url := pgtest.Database(t)
		u := &upgrade{pool: launch(t, quotaFromTable, commit, store{url: url, name: "eu"})}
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
	})
}
