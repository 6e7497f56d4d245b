package dbsync

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestPoolsShareOnlyGlobalLimits(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu, us := start(t, url, "eu"), start(t, url, "us")
	for n, cost := range map[*node]limit.Amount{eu: 30, us: 12} {
		n.spend(global, "alice", cost)
		n.spend(perPool, "alice", cost)
	}
	eu.awaitUsed(global, "alice", 42)
	us.awaitUsed(global, "alice", 42)
	awaitBill(t, url, "eu pool alice 30, us pool alice 12, * global alice 42")
	wait.For(t, "both pools", func() error {
		pools := eu.report().Database.Pools
		return unless(slices.Equal(pools, []string{"eu", "us"}), "eu shares with %q", pools)
	})

	us.stop()
	us = prepare(t, url, "us") // has its records before it syncs
	us.expectUsed(global, "alice", 42)
	us.expectUsed(perPool, "alice", 12)
	eu.expectUsed(perPool, "alice", 30)

	us.run().engine.Inspector().Fill(us.now(), policy.Name{Namespace: "shop", Policy: "global", Limit: "global"}, []string{"alice"})
	eu.awaitUsed(global, "alice", 0)
	awaitBill(t, url, "eu pool alice 30, us pool alice 12, * global alice 42")
}

func TestAStopWritesTheLastChanges(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := start(t, url, "eu")
	n.spend(perPool, "alice", 5)
	n.stop()
	prepare(t, url, "eu").expectUsed(perPool, "alice", 5)
	awaitBill(t, url, "eu pool alice 5")
}

func TestALimitThatBecomesGlobalAddsUpTheCounts(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	eu := start(t, url, "eu")
	us := start(t, url, "us")
	asia := start(t, url, "asia")
	for n, cost := range map[*node]limit.Amount{eu: 30, us: 12, asia: 1} {
		n.spend(perPool, "alice", cost)
		n.awaitSync()
	}
	shared := yearly("pool", "Global")
	eu.setLimits(shared)
	us.setLimits(shared)
	eu.awaitUsed(shared, "alice", 42)
	us.awaitUsed(shared, "alice", 42)
	asia.stop()
	start(t, url, "asia").expectUsed(perPool, "alice", 1)
	awaitBill(t, url, "asia pool alice 1, eu pool alice 30, us pool alice 12")
}

func TestABanOfAGlobalLimitAppliesInAllPools(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	banning := global
	banning.Ban = "1h"
	eu := start(t, url, "eu")
	eu.setLimits(banning)
	eu.spend(banning, "alice", quota)
	eu.spend(banning, "alice", -quota) // so only the ban can deny
	eu.awaitSync()
	us := prepare(t, url, "us")
	us.setLimits(banning)
	us.run().awaitUsed(banning, "alice", quota)
	awaitBill(t, url, "")
}

func TestKeysAreNeverSQL(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := start(t, url, "eu'; --")
	n.spend(perPool, `"}'); DROP SCHEMA sluice CASCADE; --\`, 1)
	n.spend(perPool, "a\x00\xff", 2)
	wait.For(t, "the keys", func() error {
		var keys []string
		conn := connect(t, url)
		defer conn.Close(t.Context())
		err := conn.QueryRow(t.Context(), "SELECT array_agg(coalesce(key[1], '') ORDER BY tokens) FROM sluice.usage").Scan(&keys)
		return unless(slices.Equal(keys, []string{`"}'); DROP SCHEMA sluice CASCADE; --\`, "a\uFFFD\uFFFD"}), "the keys are %q (error %v)", keys, err)
	})
}

func TestAPollReadsALateCommit(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	reader := start(t, url, "eu")
	slow := prepare(t, url, "us")
	slow.spend(global, "alice", 7)
	var rows []record.Row
	for part := range record.Parts {
		rows = slow.engine.Records().Export(rows, part, func(limit.Key) bool { return true })
	}
	arguments := newSession(slow.Syncer).columnsOf(rows)
	err := pgx.BeginFunc(t.Context(), connect(t, url), func(tx pgx.Tx) error {
		_, err := tx.Exec(t.Context(), upsertSQL, arguments...)
		start(t, url, "asia").spend(global, "bob", 1) // begins later, and commits first
		reader.awaitUsed(global, "bob", 1)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	reader.awaitUsed(global, "alice", 7)
}

func TestManyRecordsTakeSeveralPages(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	const clients = pageRows + pageRows/4
	url := pgtest.Database(t)
	n := prepare(t, url, "eu")
	for i := range clients {
		n.spend(perPool, strconv.Itoa(i), 1)
	}
	n.run().awaitSync()
	n.stop()
	n = prepare(t, url, "eu")
	if got := n.engine.Records().Len(); got != clients {
		t.Errorf("the next enforcer has %d records, want %d", got, clients)
	}
	n.run().awaitSync()
	if n.report().Database.RowsWritten != 0 {
		t.Errorf("it has written %d rows that the database had", n.report().Database.RowsWritten)
	}
}

func TestPoolsCatchUpAfterAFault(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for name, fault := range map[string]func(s *pgtest.Server, older pgtest.Backup, meanwhile func()){
		"a kill":    func(s *pgtest.Server, _ pgtest.Backup, meanwhile func()) { s.Kill(); meanwhile(); s.Restart() },
		"a restore": func(s *pgtest.Server, older pgtest.Backup, meanwhile func()) { meanwhile(); s.Restore(older) },
		"a restore that closes no connection": func(s *pgtest.Server, _ pgtest.Backup, meanwhile func()) {
			s.Exec("DELETE FROM sluice.records; DELETE FROM sluice.clients; DELETE FROM sluice.limits; UPDATE sluice.enforcers SET heartbeat = 1")
			meanwhile()
		},
		"a new database": func(s *pgtest.Server, _ pgtest.Backup, meanwhile func()) {
			s.Exec("DROP SCHEMA sluice CASCADE")
			meanwhile()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := pgtest.Start(t)
			eu, us := start(t, server.URL(), "eu"), start(t, server.URL(), "us")
			eu.spend(global, "alice", 1)
			us.awaitUsed(global, "alice", 1)
			older := server.Backup()
			eu.spend(global, "alice", 2)
			us.spend(perPool, "bob", 4)
			awaitBill(t, server.URL(), "us pool bob 4, * global alice 3")
			fault(server, older, func() { us.spend(global, "alice", 8) })
			eu.awaitUsed(global, "alice", 11)
			us.awaitUsed(global, "alice", 11)
			awaitBill(t, server.URL(), "us pool bob 4, * global alice 11")
		})
	}
}

func TestASilentDatabaseIsReported(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	proxy := pgtest.NewProxy(t, url, 0)
	n := start(t, proxy.URL(), "eu")
	proxy.Cut()
	n.spend(global, "alice", 3)
	wait.For(t, "the outage", func() error {
		d := n.report().Database
		return unless(d.Problem != "" && d.SyncAge > timeout.Seconds()/2, "the report is %+v", d)
	})
	proxy.Heal()
	n.awaitSync()
	awaitBill(t, url, "* global alice 3")
}

func TestOtherPoolsHoldUpCheckpoints(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	proxy := pgtest.NewProxy(t, url, 0)
	eu, us := start(t, url, "eu"), start(t, proxy.URL(), "us")
	stored := func() record.Stored {
		eu.mu.Lock()
		defer eu.mu.Unlock()
		return eu.stored
	}
	proxy.Cut()
	cutAt := eu.now()
	wait.For(t, "progress", func() error { return unless(stored().Pool > cutAt.Add(limit.Second), "eu makes no progress") })
	if s := stored(); s.Global > cutAt {
		t.Errorf("eu takes the rows of us for complete until %v after the cut", s.Global.Sub(cutAt).Duration())
	}
	proxy.Heal()
	us.awaitSync()
	us.stop()
	stoppedAt := eu.now()
	wait.For(t, "progress without the other pool", func() error {
		eu.ahead.Add(int64(limit.Second))
		return unless(stored().Global > stoppedAt, "eu waits for a pool that has stopped")
	})
}

func TestTwoPoolsWithOneNameAreReported(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	one, other := start(t, url, "default"), start(t, url, "default")
	wait.For(t, "a problem", func() error {
		one.ahead.Add(int64(limit.Second))
		return unless(strings.Contains(one.report().Problem, other.Node), "the problem is %q", one.report().Problem)
	})
	other.stop()
	wait.For(t, "the problem to end", func() error {
		problem := one.report().Problem
		return unless(problem == "", "the problem is %q", problem)
	})
}

func TestAStopBetweenTwoSessionsWritesTheRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := prepare(t, url, "eu")
	n.spend(perPool, "alice", 5)
	n.tryOnceMore(t.Context())
	awaitBill(t, url, "eu pool alice 5")
}

func TestAPollSkipsTheRowsOfADump(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := start(t, url, "eu")
	n.spend(global, "alice", 1)
	n.awaitSync()
	if _, err := connect(t, url).Exec(t.Context(), "UPDATE sluice.records SET tx = '1000000000'"); err != nil {
		t.Fatal(err)
	}
	n.awaitSync()
	before := n.report().Database.RowsRead
	n.awaitSync()
	if n.report().Database.RowsRead != before {
		t.Error("each poll reads the rows again")
	}
}

func TestTheRowsOfAReturningPoolComeBeforeItsProgress(t *testing.T) {
	const s = limit.Instant(limit.Second)
	var p progress
	for i, step := range []struct{ now, polledAt, written, want limit.Instant }{
		{100 * s, 100 * s, 50 * s, 0},
		{111 * s, 111 * s, 50 * s, 50 * s},
		{122 * s, 122 * s, 121 * s, 50 * s}, // the pool is back
		{140 * s, 122 * s, 139 * s, 50 * s}, // the poll of its rows takes long
		{141 * s, 141 * s, 140 * s, 121 * s},
		{142 * s, 142 * s, 60 * s, 60 * s}, // a restore
	} {
		if got := p.advance(step.now, step.polledAt, step.written); got != step.want {
			t.Errorf("step %d: the rows are complete until %d s, want %d s", i, got/s, step.want/s)
		}
	}
}
