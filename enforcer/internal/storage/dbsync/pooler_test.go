package dbsync

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestPoolsSyncThroughAPooler(t *testing.T) {
	suite.Only(t, suite.Integration)
	for mode, size := range map[string]string{"session": "20", "transaction": "2"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			direct := pgtest.Database(t)
			url := pgtest.Bouncer(t, direct, "pool_mode = "+mode, "default_pool_size = "+size, "server_round_robin = 1")
			eu, us := start(t, url, "eu"), start(t, url, "us")
			eu.spend(global, "alice", 3)
			us.awaitUsed(global, "alice", 3)
			awaitBill(t, direct, "* global alice 3")
		})
	}
}
