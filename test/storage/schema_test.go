package storage

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// The first new enforcer migrates the schema while the others use it.
func TestUpgradeWithADatabase(t *testing.T) {
	url := pgtest.Database(t)
	commit, err := program.LastRelease("../..")
	if err != nil {
		t.Fatal(err)
	}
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
