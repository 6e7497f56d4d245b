package dbsync

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/pgtest"
)

func TestPoolsSyncThroughAPoolerInSessionMode(t *testing.T) {
	t.Parallel()
	url := pgtest.Bouncer(t, pgtest.Database(t), "pool_mode = session")
	eu, us := start(t, url, "eu"), start(t, url, "us")
	eu.spend(global, "alice", 3)
	us.awaitUsed(global, "alice", 3)
	awaitBill(t, url, "* global alice 3")
}

func TestAPoolerInTransactionModeIsReported(t *testing.T) {
	t.Parallel()
	n := prepare(t, pgtest.Bouncer(t, pgtest.Database(t), "pool_mode = transaction"), "eu")
	if problem := n.report().Database.Problem; !strings.Contains(problem, "set pool_mode = session") {
		t.Errorf("the problem is %q", problem)
	}
}
