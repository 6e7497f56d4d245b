package counts

import (
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/postgres"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/internal/pgtest"
)

// sharedPool returns a pool whose enforcers claim their volumes from one disk, like the pods of a Deployment.
func sharedPool(t *testing.T, url string) (*testPool, *database) {
	p := newDatabasePool(t, minutely, url)
	p.limit.Sharing = "Exact"
	return p, p.db.newDisk()
}

func (p *testPool) volumes() int { return p.db.number("SELECT count(*) FROM sluice.volumes") }

// loseConnection ends the session of an enforcer, which does not notice that before its next call.
func (n *testNode) loseConnection() {
	pid := n.Store.database.conn.PgConn().PID()
	for n.pool.db.number("SELECT count(pg_terminate_backend(pid)) FROM pg_locks WHERE pid = $1 AND locktype = 'advisory'", pid) > 0 {
	}
}

// nowhere is a database that cannot be reached, because the file with its URL is missing.
func nowhere(t *testing.T) postgres.Source { return postgres.Source{URLFile: t.TempDir() + "/url"} }

func (n *testNode) wantNoProblem() {
	n.pool.t.Helper()
	if problem := n.Store.Report().Problem; problem != "" {
		n.pool.t.Errorf("%s reports: %s", n.name, problem)
	}
}

func TestAProposedSeedAppliesWithoutAStoredOne(t *testing.T) {
	source, other := postgres.Source{URL: pgtest.Database(t)}, gossip.Seed{Value: [16]byte{2}, Born: start}
	for _, proposal := range []gossip.Seed{seed, other} {
		d := &database{session: session{source: source, timeouts: patient}}
		s := openDisk(d, 100)
		s.ProposeSeed(proposal)
		e := attach(s, engine.Options{Node: "a", MaxKeys: 100}, 1)
		if got := e.Seed(); got.Value != seed.Value || got.Born <= seed.Born {
			t.Errorf("the engine has the seed %v, want %v after a restart", got, seed)
		}
		s.setSeed(e.Seed(), 0)
		s.Write(start)
		_ = s.Close()
	}
}

func TestAStoreWithADatabaseListsNoRecords(t *testing.T) {
	p := newDatabasePool(t, yearly, pgtest.Database(t))
	n := p.boot("a", p.newDisk())
	n.spend(10)
	if changes := n.Engine.Records().AppendChanges(nil); len(changes) > 0 {
		t.Errorf("%d bytes of changes wait for a file", len(changes))
	}
	if got := n.Store.Report().Counters; got != 1 {
		t.Errorf("%d counters are reported, want the record", got)
	}
}

func TestAnIdleEnforcerWritesNothing(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = local
	a, b := p.launch("a", d, 0), p.boot("b", d)
	a.spend(1)
	b.spend(1)
	p.crash(b)
	a.Store.counts.untidy = 1 // as after nine minutes
	p.run(spareTime)
	const versions = "SELECT sum(xmin::text::bigint) FROM (SELECT xmin FROM sluice.volumes UNION ALL SELECT xmin FROM sluice.volume_values) AS rows"
	before := p.db.number(versions)
	if p.run(20 * limit.Second); p.db.number(versions) != before {
		t.Error("rows have changed")
	}
}

func TestAnEnforcerGetsItsVolumeBackAfterAReconnect(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.spend(10)
	n.loseConnection()
	n.spend(20)
	p.run(limit.Second)
	n.wantNoProblem()
	p.crash(n)
	p.boot("b", d).wantUsed("after a restart", 30)
	if got := p.volumes(); got != 1 {
		t.Errorf("%d volumes, want 1", got)
	}
}

// The server does not notice that a network has lost the connection.
func TestAnEnforcerEndsItsOldSession(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	old := n.Store.database.conn
	defer old.Close(t.Context())
	n.Store.database.conn = nil
	n.spend(20)
	for i := 0; n.Store.Report().Problem != "" && i < 20; i++ { // the old session needs a moment to end
		p.run(limit.Second)
	}
	if _, err := old.Exec(t.Context(), "SELECT"); err == nil {
		t.Error("the old session still works")
	}
	p.crash(n)
	p.boot("b", d).wantUsed("after a restart", 20)
}

func TestAVolumeThatAnotherEnforcerHasTakenCountsOnce(t *testing.T) {
	for name, takerStops := range map[string]bool{"it still runs": false, "it has stopped": true} {
		t.Run(name, func(t *testing.T) {
			p, d := sharedPool(t, pgtest.Database(t))
			a := p.boot("a", d)
			a.spend(100)
			a.loseConnection()
			b := p.launch("b", d, 0)
			if takerStops {
				p.crash(b)
			}
			p.run(5 * limit.Second)
			a.spend(20)
			a.wantNoProblem()
			p.crash(p.nodes...)
			p.launch("c", d, 0)
			p.boot("d", d).wantUsed("after a restart", 120)
		})
	}
}

func TestAWriteWithoutTheClaimChangesNothing(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.reserve(limit.Hour)
	p.db.number("UPDATE sluice.volumes SET claimed_at = now()")
	const content = "SELECT sum(hashtext(value::text)) FROM sluice.volume_values"
	before := p.db.number(content)
	err := n.Store.counts.file.write(&batch{number: 1000, log: []byte{1}, parts: map[int][]byte{1: {1}}, deleteLog: 1000, allHolds: true})
	if changed := p.db.number(content) != before; err == nil || changed {
		t.Errorf("the error is %v; the content has changed: %t", err, changed)
	}
}

// Each enforcer is idle afterwards, so only a visit can notice the restore.
func TestAnOlderBackupIsRepaired(t *testing.T) {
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
		a.Store.AddHolds(p.now, func(_ limit.Instant, add func(hold.ID, []byte)) { add(holdID(1), []byte("hold")) })
		p.run(limit.Second)
		restore := backUp()

		a.Store.dropHolds()
		p.run(limit.Second)
		p.crash(a)
		b, c := p.launch("b", d, 0), p.boot("c", d) // the backup has an earlier claim of one volume, and lacks the other
		b.spend(20)
		c.spend(40)
		restore()
		p.run(5 * limit.Second)
		b.wantNoProblem()
		if got := p.storedHolds(d); got > 0 {
			t.Errorf("%s: an ended hold is stored again", name)
		}
		p.crash(b, c)
		p.launch("d", d, 0)
		p.boot("e", d).wantUsed(name, 70)
		p.crash(p.nodes...)
	}
}

func TestADatabaseThatRefusesWritesCatchesUp(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.spend(10)
	p.db.number("ALTER TABLE sluice.volumes ADD CONSTRAINT refusal CHECK (written_at < '2000-01-01') NOT VALID")
	n.spend(20)
	if r := n.Store.Report(); r.Problem == "" || r.Lost || strings.Contains(r.Problem, pgtest.Password) {
		t.Errorf("the report is %+v", r)
	}
	p.db.number("ALTER TABLE sluice.volumes DROP CONSTRAINT refusal")
	for p.db.number("SELECT count(*) FROM "+volumeLocks+" AS locks") > 0 { // the session of the last try needs a moment to end
	}
	p.run(1300 * limit.Millisecond)
	n.wantNoProblem()
	p.crash(n)
	p.boot("b", d).wantUsed("after a restart", 30)
}

func TestADamagedVolumeIsReadOnce(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	n := p.boot("a", d)
	n.spend(10)
	p.crash(n)
	p.db.number("INSERT INTO sluice.volume_values SELECT id, $1, 'key', 'damage' FROM sluice.volumes", holdsBucket)
	n = p.boot("b", d)
	if r := n.Store.Report(); !r.Lost || !strings.Contains(r.Problem, "damaged") {
		t.Errorf("the report is %+v, want a loss", r)
	}
	p.crash(n)
	p.launch("c", d, 0)
	p.boot("d", d).wantUsed("after another restart", 10)
}

func TestAStaleVolumeDoesNotResetARunningPool(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = local
	a, b := p.launch("old-a", d, 0), p.boot("old-b", d)
	a.spend(600)
	b.spend(600)
	p.crash(a, b)

	running := p.boot("running", &MemoryDisk{})
	running.spend(70)
	want := running.Engine.Seed()
	if r := p.boot("first", d).Store.Report(); !r.Lost || !strings.Contains(r.Problem, "another hash seed") {
		t.Errorf("the enforcer with the stale volume reports %+v", r)
	}
	running.wantUsed("after the move", 70)

	// More enforcers return than have volumes with the pool's seed.
	p.crash(p.nodes...)
	first := p.launch("first", d, 0)
	if second := p.launch("second", d, 0); first.Store.Seed().Value != want.Value || second.Store.Seed() != (gossip.Seed{}) {
		t.Errorf("the enforcers have the seeds %v and %v, want %v and none", first.Store.Seed(), second.Store.Seed(), want)
	}
}

// An import with the ID of the enforcer, and not of the volume, would count twice.
func TestTheCountsOfAVolumeAreImportedOnce(t *testing.T) {
	p, d := sharedPool(t, pgtest.Database(t))
	p.limit = local
	a, b := p.launch("a", d, 0), p.boot("b", d)
	a.spend(100)
	b.spend(200)
	old := p.clone(d)
	a.setLimit(yearly)
	b.setLimit(yearly)
	p.limit = yearly
	p.run(limit.Second)
	for i, from := range []disk{d, old} {
		p.boot([]string{"c", "d"}[i], from)
		p.crash(p.nodes[0])
		p.boot([]string{"e", "f"}[i], from).wantUsed("after a rollout", 300)
	}
}

// The timeouts are short, and the test ends only if they work.
func TestAFrozenDatabaseBlocksNothing(t *testing.T) {
	server := pgtest.Start(t)
	d, p := newTestDatabase(t, server.URL()).newDisk(), must(decide.CalendarWindow(1000, decide.Year))
	short := timeouts{start: time.Millisecond, reconnect: time.Millisecond, answer: 10 * time.Millisecond}
	writer, idle := openOn(t, d), openOn(t, d)
	for _, s := range []*Store{writer, idle} {
		s.setSeed(seed, 0)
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
	if d.timeouts = patient; !maps.Equal(all(openOn(t, d)), all(writer)) {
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
