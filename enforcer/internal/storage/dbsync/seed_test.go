package dbsync

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// running returns a node whose pool had its own seed before it got a database.
func running(t *testing.T, url, pool string, change ...func(*Options)) *node {
	t.Helper()
	n := prepare(t, url, pool, change...)
	n.newEngine(gossip.Seed{})
	return n
}

func TestAPoolWithCountsJoinsOnlyOnRequest(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu := start(t, url, "eu")
	eu.spend(global, "alice", 30)
	eu.stop()

	us := running(t, url, "us")
	us.spend(global, "alice", 12)
	us.run()
	isApart := func() error {
		return unless(strings.Contains(us.report().Database.Apart, "resetToJoin"), "us reports %+v", us.report().Database)
	}
	wait.For(t, "us to stay apart", isApart)
	us.awaitSync()
	us.stop()
	us = start(t, url, "us")
	wait.For(t, "us to stay apart", isApart)
	us.expectUsed(global, "alice", 12)
	us.stop()

	us = start(t, url, "us", func(o *Options) { o.ResetToJoin = true })
	us.awaitUsed(global, "alice", 30)
	us.awaitSync()
	if r := us.report(); !r.Lost || !strings.Contains(r.Problem, "has reset its counts") || r.Database.Apart != "" {
		t.Errorf("after the reset, us reports %+v and %+v", r, r.Database)
	}
	awaitBill(t, url, "* global alice 12, * global alice 30")
}

// A pool that starts takes the shared seed, unless its space has counts. After a crash, it would then ignore its own rows.
func TestASpaceHasCountsAsSoonAsItHasRows(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	conn := connect(t, url)
	start(t, url, "eu").spend(perPool, "alice", 30)
	var hasCounts bool
	wait.For(t, "the rows", func() error {
		const query = "SELECT bool_or(expires_at > now()) FROM sluice.spaces HAVING EXISTS (SELECT FROM sluice.records)"
		return conn.QueryRow(t.Context(), query).Scan(&hasCounts)
	})
	if !hasCounts {
		t.Error("the database has rows of the pool, but its space has no counts")
	}
}

func TestAPoolWithoutCountsJoinsByItself(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu := start(t, url, "eu")
	eu.spend(global, "alice", 30)
	us := running(t, url, "us").run()
	wait.For(t, "one seed", func() error { return unless(us.engine.Seed().Value == eu.engine.Seed().Value, "us keeps its seed") })
	us.awaitUsed(global, "alice", 30)
	if r := us.report(); r.Problem != "" {
		t.Errorf("us reports %q", r.Problem)
	}
}

func TestTheOnlyPoolWithCountsKeepsThem(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu := start(t, url, "eu")
	us := running(t, url, "us")
	us.spend(global, "alice", 12)
	us.run()
	wait.For(t, "one seed", func() error {
		return unless(us.engine.Seed().Value == eu.engine.Seed().Value, "the pools keep their seeds")
	})
	eu.awaitUsed(global, "alice", 12)
	us.expectUsed(global, "alice", 12)
}

func TestAPoolThatStartsInAnOutageReturnsToItsCounts(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	server := pgtest.Start(t)
	n := start(t, server.URL(), "eu")
	n.spend(perPool, "alice", 30)
	n.stop()
	server.Kill()
	n = prepare(t, server.URL(), "eu")
	n.ahead.Add(int64(limit.Minute * 2)) // a rollout during the outage replaces the enforcer that has made up the seed
	n.started = n.now()
	n.syncedAt = n.started
	n.run()
	if !n.Ready() {
		t.Error("the enforcer waits for a database that is down")
	}
	if d := n.report().Database; !d.NeverSynced {
		t.Errorf("the enforcer reports %+v", d)
	}
	n.spend(perPool, "alice", 2)
	server.Restart()
	n.awaitUsed(perPool, "alice", 30)
	n.awaitSync()
	if !n.report().Lost {
		t.Errorf("the pool reports %+v", n.report())
	}
	awaitBill(t, server.URL(), "eu pool alice 2, eu pool alice 30")
}

func TestARemovedPoolReturnsToItsCounts(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := start(t, url, "eu")
	n.spend(perPool, "alice", 30)
	for _, meanwhile := range []limit.Amount{2, 0} {
		n.stop()
		n = running(t, url, "eu")
		n.spend(perPool, "alice", meanwhile)
		n.run().awaitUsed(perPool, "alice", 30)
		n.awaitEarlier("")
	}
	n.stop()
	if _, err := connect(t, url).Exec(t.Context(), "DELETE FROM sluice.clients"); err != nil { // real enforcers without storage write no names
		t.Fatal(err)
	}
	start(t, url, "eu").spend(perPool, "alice", 1)
	awaitBill(t, url, "eu pool alice 2, eu pool alice 31")
}

func (n *node) awaitEarlier(want report.EarlierCounts) {
	n.t.Helper()
	n.awaitSync()
	wait.For(n.t, "the report", func() error { return unless(n.report().EarlierCounts == want, "the pool reports %+v", n.report()) })
}

func TestAnEstablishedPoolKeepsItsCountsUntilTheUserChooses(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := start(t, url, "eu")
	n.spend(perPool, "alice", 30)
	n.stop()
	if _, err := connect(t, url).Exec(t.Context(), "UPDATE sluice.spaces SET born = born - $1", int64(limit.Day)); err != nil {
		t.Fatal(err)
	}
	n = prepare(t, url, "eu")
	n.newEngine(gossip.Seed{Value: [16]byte{1}, Born: n.now().Add(-engine.EstablishTime)})
	n.spend(perPool, "alice", 2)
	n.run().awaitEarlier(report.Undecided)
	for _, step := range []struct {
		keep  counts.Choice
		used  limit.Amount
		state report.EarlierCounts
	}{{"", 2, report.Undecided}, {counts.KeepCurrent, 2, ""}, {counts.KeepEarlier, 30, ""}, {counts.KeepEarlier, 30, ""}, {"", 30, ""}} {
		n.stop()
		n = start(t, url, "eu", func(o *Options) { o.Keep = step.keep })
		n.awaitEarlier(step.state)
		n.expectUsed(perPool, "alice", step.used)
	}
}

func TestTheSharedSeedStaysWithAPoolWithoutRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	hasCounts := func(o *Options) { o.Counters = func() int { return 1 } }
	start(t, url, "eu", hasCounts)
	us := running(t, url, "us", hasCounts).run()
	wait.For(t, "us to stay apart", func() error { return unless(us.report().Database.Apart != "", "us has replaced the seed of eu") })
}
