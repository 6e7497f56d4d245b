package dbsync

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestAPoolWithAnotherVersionResetsNoQuota(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu := prepare(t, url, "eu")
	us := prepare(t, url, "us")
	if now := eu.now().Time().UTC(); now.Add(2*time.Hour).Year() != now.Year() { // the quota must outlast the next hour
		eu.ahead.Store(-int64(2 * limit.Hour))
		us.ahead.Store(-int64(2 * limit.Hour))
	}
	eu.run().awaitSync()
	shorter := global
	shorter.Rate.Per = "1h"
	us.setLimits(shorter)
	us.run().awaitSync()

	eu.spend(global, "a", 900)
	wait.For(t, "the usage", func() error { return unless(us.engine.Records().Len() > 0, "the usage does not arrive") })
	us.spend(shorter, "a", 1)
	us.awaitSync()
	eu.awaitSync()
	eu.stop()
	eu.ahead.Add(int64(limit.Hour))
	eu.expectUsed(global, "a", 901)
}

func TestPoolsReportOtherVersions(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu := start(t, url, "eu")
	us := start(t, url, "us")
	shorter := global
	larger := perPool
	await := func(n *node, want ...string) {
		t.Helper()
		wait.For(t, "the report of other versions", func() error {
			d := n.report().Database
			return unless(len(d.Pools) == 2 && slices.Equal(d.OtherVersions, want), "%s reports %+v, want %q", n.Pool, d, want)
		})
	}
	shorter.Rate.Per = "1h"
	larger.Rate.Requests = 2 * quota
	us.setLimits(perPool, shorter)
	await(eu, "shop/global/global in us")
	await(us, "shop/global/global in eu")
	us.setLimits(larger, global)
	await(eu)
	await(us)
}

func TestAPoolOfAnEarlierReleaseHasNoVersions(t *testing.T) {
	var sp space
	sp.readGlobals([]int64{7, -8})
	if !slices.Equal(sp.globals, []uint64{7, 1<<64 - 8}) || len(sp.versions) > 0 {
		t.Errorf("the space is %+v", sp)
	}
}
