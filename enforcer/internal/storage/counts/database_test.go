package counts

import (
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// sharedPool returns a pool whose enforcers have one disk, like the pods of a Deployment.
func sharedPool(t *testing.T, url string) (*testPool, *database) {
	p := newDatabasePool(t, minutely, url)
	p.limit.Sharing = "Exact"
	return p, p.db.newDisk()
}

func (p *testPool) volumes() int { return p.db.number("SELECT count(*) FROM sluice.volumes") }

// loseConnection ends the session of an enforcer, which does not notice that before its next call.
func (n *testNode) loseConnection() {
	pid := n.database.conn.PgConn().PID()
	for n.pool.db.number("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE pid = $1", pid) > 0 {
	}
}

// nowhere is a database that cannot be reached, because the file with its URL is missing.
func nowhere(t *testing.T) postgres.Source { return postgres.Source{URLFile: t.TempDir() + "/url"} }

func (n *testNode) wantNoProblem() {
	n.pool.t.Helper()
	if problem := n.Report().Problem; problem != "" {
		n.pool.t.Errorf("%s reports: %s", n.name, problem)
	}
}

func TestAProposedSeedAppliesWithoutAStoredOne(t *testing.T) {
	suite.Only(t, suite.Integration)
	source := postgres.Source{URL: pgtest.Database(t)}
	other := gossip.Seed{Value: [16]byte{2}, Born: start}
	for _, proposal := range []gossip.Seed{seed, other} {
		d := &database{session: session{source: source, timeouts: patient}}
		s := openDisk(d, 100)
		s.ProposeSeed(proposal)
		e := attach(s, engine.Options{Node: "a", MaxKeys: 100}, 1)
		if got := e.Seed(); got.Value != seed.Value || got.Born <= seed.Born {
			t.Errorf("the engine has the seed %v, want %v after a restart", got, seed)
		}
		s.setSeed(e.Seed(), 0, s.loads)
		s.Write(start)
		_ = s.Close()
	}
}

func TestAStoreWithADatabaseListsNoRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	p := newDatabasePool(t, yearly, pgtest.Database(t))
	n := p.boot("a", p.newDisk())
	n.spend(10)
	if changes := n.Engine.Records().AppendChanges(nil); len(changes) > 0 {
		t.Errorf("%d bytes of changes wait for a file", len(changes))
	}
	if got := n.Report().Counters; got != 1 {
		t.Errorf("%d counters are reported, want the record", got)
	}
}

func TestAnIdleEnforcerWritesNothing(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = local
	a := p.launch("a", d, 0)
	b := p.boot("b", d)
	a.spend(1)
	b.spend(1)
	p.crash(b)
	a.counts.untidy = 1 // as after nine minutes
	p.run(silentTime)
	const versions = "SELECT sum(xmin::text::bigint) FROM (SELECT xmin FROM sluice.volumes UNION ALL SELECT xmin FROM sluice.volume_values) AS rows"
	before := p.db.number(versions)
	p.run(20 * limit.Second)
	if p.db.number(versions) != before {
		t.Error("rows have changed")
	}
}

func TestAnEnforcerKeepsItsVolumeAfterAReconnect(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.spend(10)
	n.loseConnection()
	n.spend(20)
	p.run(limit.Second)
	n.wantNoProblem()
	if p.volumes() != 1 {
		t.Errorf("%d volumes, want 1", p.volumes())
	}
	p.crash(n)
	p.boot("b", d).wantUsed("after a restart", 30)
}

func TestAnEnforcerLeavesAVolumeThatAnEarlierReleaseHasClaimed(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.reserve(limit.Hour)
	id := n.database.own.id
	p.db.number("UPDATE sluice.volumes SET backend = 1, writes = writes + 1")
	const content = "SELECT sum(hashtext(value::text)) FROM sluice.volume_values WHERE volume = $1"
	before := p.db.number(content, id)
	n.settle(20)
	p.run(3 * limit.Second)
	n.wantNoProblem()
	if p.db.number(content, id) != before || p.volumes() != 2 {
		t.Errorf("the claimed volume has changed, or there are %d volumes", p.volumes())
	}
}

// Each enforcer is idle afterwards, so only a visit can notice the restore.
func TestAnOlderBackupIsRepaired(t *testing.T) {
	suite.Only(t, suite.Integration)
	const copyTables = `CREATE TABLE v AS TABLE sluice.volumes; CREATE TABLE vv AS TABLE sluice.volume_values`
	const restoreTables = `DELETE FROM sluice.volumes; INSERT INTO sluice.volumes TABLE v; INSERT INTO sluice.volume_values TABLE vv`
	server := pgtest.Start(t)
	for name, backUp := range map[string]func() (restore func()){
		"of the server": func() func() {
			backup := server.Backup()
			return func() { server.Restore(backup) }
		},
		"of the tables, with open connections": func() func() {
			server.Exec(copyTables)
			return func() { server.Exec(restoreTables) }
		},
	} {
		p, d := sharedPool(t, server.URL())
		d.pool = name
		a := p.boot("a", d)
		a.spend(10)
		a.addHolds(p.now, []engine.HoldChange{{ID: holdID(1), Value: []byte("hold")}})
		p.run(limit.Second)
		restore := backUp()

		a.addHolds(p.now, []engine.HoldChange{{ID: holdID(1), Value: nil}})
		p.run(limit.Second)
		p.crash(a)
		b := p.launch("b", d, 0)
		c := p.boot("c", d) // the backup lacks their volumes
		b.spend(20)
		c.spend(40)
		restore()
		p.run(5 * limit.Second)
		b.wantNoProblem()
		p.crash(b, c)
		if found := p.launch("d", d, 0).holds.found; len(found) > 0 {
			t.Errorf("%s: an ended hold is read again", name)
		}
		p.boot("e", d).wantUsed(name, 70)
		p.crash(p.nodes...)
	}
}

func TestADatabaseThatRefusesWritesCatchesUp(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.spend(10)
	p.db.number("ALTER TABLE sluice.volumes ADD CONSTRAINT refusal CHECK (written_at < '2000-01-01') NOT VALID")
	n.spend(20)
	if r := n.Report(); r.Problem == "" || r.Lost || strings.Contains(r.Problem, pgtest.Password) {
		t.Errorf("the report is %+v", r)
	}
	p.db.number("ALTER TABLE sluice.volumes DROP CONSTRAINT refusal")
	p.run(1300 * limit.Millisecond)
	n.wantNoProblem()
	p.crash(n)
	p.boot("b", d).wantUsed("after a restart", 30)
}

func TestADamagedVolumeIsReadOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.spend(10)
	p.crash(n)
	p.db.number("INSERT INTO sluice.volume_values SELECT id, $1, 'key', 'damage' FROM sluice.volumes", holdsBucket)
	n = p.boot("b", d)
	if r := n.Report(); !r.Lost || !strings.Contains(r.Problem, "damaged") {
		t.Errorf("the report is %+v, want a loss", r)
	}
	p.crash(n)
	p.launch("c", d, 0)
	p.boot("d", d).wantUsed("after another restart", 10)
}

func TestAStaleVolumeDoesNotResetARunningPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = local
	a := p.launch("old-a", d, 0)
	b := p.boot("old-b", d)
	a.spend(600)
	b.spend(600)
	p.crash(a, b)

	running := p.boot("running", &MemoryDisk{})
	running.spend(70)
	want := running.Engine.Seed()
	if r := p.boot("first", d).Report(); !r.Lost || !strings.Contains(r.Problem, "another hash seed") {
		t.Errorf("the enforcer with the stale volume reports %+v", r)
	}
	running.wantUsed("after the move", 70)

	p.crash(p.nodes...)
	if got := p.launch("first", d, 0).Seed(); got.Value != want.Value {
		t.Errorf("after a restart the enforcer has the seed %v, want %v", got, want)
	}
}

func TestOldCountsInADatabaseReachTheirRecordOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = yearly
	p.oldDisks(d, d)
	p.boot("a", d)
	for _, name := range []string{"b", "c"} {
		p.boot(name, d).wantUsed("after a rollout", 300)
		p.crash(p.nodes[0])
	}
}

// The timeouts are short, and the test ends only if they work.
func TestAFrozenDatabaseBlocksNothing(t *testing.T) {
	suite.Only(t, suite.Integration)
	server := pgtest.Start(t)
	d := newTestDatabase(t, server.URL()).newDisk()
	p := must(decide.CalendarWindow(1000, decide.Year))
	short := timeouts{start: time.Millisecond, reconnect: time.Millisecond, answer: 10 * time.Millisecond}
	writer, idle := openOn(t, d), openOn(t, d)
	for _, s := range []*Store{writer, idle} {
		agree(s)
		s.Write(start)
		s.database.timeouts = short
	}
	server.Freeze()

	d.timeouts = short
	starter := openOn(t, d)
	for _, s := range []*Store{writer, starter} {
		for i := range 5 {
			now := start.Add(limit.Span(i) * limit.Second)
			use(s, now, p, i)
			s.Write(now)
		}
		if r := s.Report(); r.Problem != errNoAnswer.Error() || r.Counters != 5 {
			t.Errorf("the report is %+v", r)
		}
	}
	_, _ = idle.Close(), starter.Close()

	server.Thaw()
	writer.database.timeouts = patient
	for now := start.Add(limit.Minute); writer.Report().Problem != ""; now = now.Add(limit.Second) {
		writer.Write(now)
	}
	_ = writer.Close()
	d.timeouts = patient
	if !maps.Equal(all(openOn(t, d)), all(writer)) {
		t.Error("the counts from the freeze are not stored")
	}
}

func TestOpenDatabaseReportsAnUnreachableOne(t *testing.T) {
	s := OpenDatabase(t.Context(), nowhere(t), "default", 100, slog.New(slog.DiscardHandler))
	defer s.Close()
	if r := s.Report(); r.Problem == "" || r.Lost {
		t.Errorf("the report is %+v", r)
	}
}
