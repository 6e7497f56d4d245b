package tablesync

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestATableFollowsTheDatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	for _, pooled := range []bool{false, true} {
		t.Run(map[bool]string{false: "direct", true: "through a pooler"}[pooled], func(t *testing.T) {
			t.Parallel()
			url := pgtest.Database(t)
			w := connect(t, url)
			if pooled {
				url = pgtest.Bouncer(t, url, "pool_mode = transaction", "default_pool_size = 2", "server_round_robin = 1")
			}
			w.put(table.Name{Namespace: "bank", Name: customers.Name}, "c", "other")
			e := start(t, url, customers)
			if s := e.awaitStatus(func(s Status) bool { return s.Tried }); s.Loaded || s.Problem != errMissing.Error() {
				t.Errorf("before the first write, the status is %+v", s)
			}
			e.expect("missing")
			w.replace("SELECT 'a', '{}' WHERE false")
			e.await(customers, "")

			w.put(customers, "a", "free")
			w.put(customers, "b", "prö")
			w.exec("SELECT sluice.put_row('shop', 'customers', 'c', '{}')")
			e.await(customers, "a=free b=prö c=")
			w.put(customers, "a", "pro")
			w.put(customers, "b", "")
			e.await(customers, "a=pro c=")
			s := e.Status()[0]
			if written := w.number("SELECT (extract(epoch FROM max(written_at)) * 1e6)::bigint FROM sluice.tables WHERE wanted_at IS NOT NULL"); !s.Loaded ||
				s.Rows != 2 || s.Bytes == 0 || s.Problem != "" || s.WrittenAt.UnixMicro() != written || e.loads.Load() != 1 {
				t.Errorf("after %d loads, the status is %+v", e.loads.Load(), s)
			}
			e.awaitStatus(func(later Status) bool { return later.PolledAt.After(s.PolledAt) })
		})
	}
}

func TestALateCommitIsNotMissed(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	slow, fast := connect(t, url), connect(t, url)
	fast.put(customers, "c", "free")
	e := start(t, url, customers)
	e.await(customers, "c=free")
	slow.exec("BEGIN; SELECT pg_current_xact_id()")
	fast.put(customers, "b", "early")
	e.await(customers, "b=early c=free")
	slow.put(customers, "a", "late")
	slow.exec("COMMIT")
	e.await(customers, "a=late b=early c=free")
}

func TestOnlyWantedTablesCostAnything(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	e := start(t, url)
	w.put(customers, "a", "pro")
	const others = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()"
	e.awaitPolls(1)
	if w.number(others) != 0 {
		t.Error("the enforcer connects without a table")
	}
	for range 2 {
		e.want(customers)
		if all := e.Status(); len(all) != 1 {
			t.Errorf("the status is %+v, want the new table at once", all)
		}
		e.await(customers, "a=pro")
		e.want()
		e.await(customers, "missing")
		wait.For(t, "the connection to close", func() error { return unless(w.number(others) == 0, "a connection stays open") })
	}
}

func TestACopyAppearsAtOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	w.put(customers, "a", "first")
	e := start(t, url, customers)
	e.await(customers, "a=first")
	for i, size := range []int{1000, maxChanges + 100} {
		before := e.Tables.Of(customers).Load()
		plan := strings.Repeat("x", i+1)
		w.replace(many(size, plan))
		var rows *table.Table
		wait.For(t, "a change", func() error { rows = e.Tables.Of(customers).Load(); return unless(rows != before, "no change") })
		e.expect("a=" + plan)
		if rows.Len() != size+1 {
			t.Errorf("requests have seen %d of %d rows", rows.Len(), size+1)
		}
	}
}

func TestATableAboveItsBudget(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	e := start(t, url)
	w.put(customers, "a", "small")
	w.put(partners, "a", strings.Repeat("x", 3000))
	e.budget.Store(4000)
	e.want(customers, partners)
	e.await(customers, "a=small")
	e.await(partners, "a="+strings.Repeat("x", 3000))

	w.put(customers, "a", strings.Repeat("y", 2000)) // it would fit alone
	e.awaitStatus(func(s Status) bool { return s.OverBudget && strings.Contains(s.Problem, "4000 bytes") })
	e.expect("a=small")
	retryAt := func() time.Time { e.mu.Lock(); defer e.mu.Unlock(); return e.entries[customers].retryAt }
	first := retryAt()
	e.ahead.Add(int64(maxPause))
	e.awaitPolls(2)
	if !retryAt().Equal(first) {
		t.Error("the enforcer reads the table again, although nothing has changed")
	}
	e.want(customers)
	e.await(customers, "a="+strings.Repeat("y", 2000))

	w.replace(many(1000, "large"))
	e.awaitStatus(func(s Status) bool { return s.OverBudget })
	r := reader{conn: &postgres.Connection{Source: e.Source}, name: customers, editor: table.New(), room: 100}
	if _, err := r.read(t.Context()); !errors.Is(err, errOverBudget) || r.editor.Bytes() > 200 {
		t.Errorf("a load ends with %d bytes and the error %v, want that it stops above 100", r.editor.Bytes(), err)
	}
	w.replace(many(1, "again"))
	e.ahead.Add(int64(maxPause))
	e.await(customers, "a=again")
	if s := e.Status()[0]; s.OverBudget || s.Problem != "" {
		t.Errorf("in the end, the status is %+v", s)
	}
}

func TestOutagesAndRestores(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	server := pgtest.Start(t)
	w := connect(t, server.URL())
	w.put(customers, "a", "old")
	backup := server.Backup()
	w.put(customers, "a", "new")
	w.put(customers, "b", "new")
	e := start(t, server.URL(), customers)
	e.await(customers, "a=new b=new")

	server.Kill()
	e.awaitStatus(func(s Status) bool { return s.Problem != "" && s.Loaded })
	e.expect("a=new b=new")
	if s := start(t, server.URL(), customers).awaitStatus(func(s Status) bool { return s.Tried }); s.Loaded || s.Problem == "" {
		t.Errorf("an enforcer that starts without the database has the status %+v", s)
	}

	e.mu.Lock() // so that it sees the database only after that has reused the lost transaction IDs
	server.Restore(backup)
	for w = connect(t, server.URL()); w.number("SELECT pg_current_xact_id()::text::bigint") < int64(e.entries[customers].at.nextTx); {
		w.put(customers, "c", "restored")
	}
	w.put(customers, "c", "restored")
	e.mu.Unlock()
	e.await(customers, "a=old c=restored")
}

func TestTheRestoreOfADump(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	dump := filepath.Join(t.TempDir(), "dump")
	run := func(program string, args ...string) {
		wait.For(t, "the command to succeed", func() error { // the restore may lose a deadlock
			out, err := exec.CommandContext(t.Context(), pgtest.Program(t, program), append(args, "--dbname", url)...).CombinedOutput()
			return unless(err == nil, "%s: %s", program, out)
		})
	}
	w := connect(t, url)
	w.put(customers, "a", "old")
	run("pg_dump", "--format=custom", "--schema=sluice", "--file", dump)
	w.put(customers, "b", "new")
	e := start(t, url, customers)
	e.await(customers, "a=old b=new")
	run("pg_restore", "--clean", "--if-exists", "--single-transaction", "--no-owner", dump)
	e.await(customers, "a=old")

	w.exec("DELETE FROM sluice.table_heads") // as in a new database
	e.awaitStatus(func(s Status) bool { return s.Problem == errMissing.Error() })
	e.expect("a=old")
}

func TestAnOutageThatOutlastsTheMarkers(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	w.put(customers, "a", "stays")
	w.put(customers, "b", "goes")
	e := start(t, url, customers)
	e.await(customers, "a=stays b=goes")
	e.awaitPolls(1)
	w.exec("BEGIN; LOCK sluice.table_heads")
	wait.For(t, "a blocked poll", func() error {
		return unless(w.number("SELECT count(*) FROM pg_locks WHERE relation = 'sluice.table_heads'::regclass AND NOT granted") > 0, "no poll waits")
	})
	w.put(customers, "b", "")
	w.exec("DELETE FROM sluice.table_rows WHERE fields IS NULL")
	e.ahead.Add(int64(24 * time.Hour))
	w.exec("COMMIT")
	e.await(customers, "a=stays")
}

func FuzzAppendFields(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x19\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x01a\x00\x00\x00\x01b"))
	f.Add([]byte("\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x19\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x01a\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, array []byte) {
		if fields, err := appendFields(nil, array); err == nil && 8*len(fields) > len(array) {
			t.Errorf("%d bytes make %d fields", len(array), len(fields))
		}
	})
}

func TestADamagedTableDoesNotHoldUpOthers(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	w.put(customers, "a", "good")
	w.put(partners, "a", "first")
	e := start(t, url, customers, partners)
	e.await(customers, "a=good")
	e.await(partners, "a=first")
	w.exec(`SELECT sluice.put_row('shop', 'customers', key, '{}') FROM unnest('{a,b}'::text[]) key;
		UPDATE sluice.table_rows SET fields = '{odd}' WHERE key = 'b'`)
	e.awaitStatus(func(s Status) bool { return strings.Contains(s.Problem, `row "b"`) })
	w.put(partners, "a", "second")
	e.await(partners, "a=second")
	e.expect("a=good")
}

// After a copy, the statistics say that any transaction has written all rows.
func TestAChangeDoesNotScanTheTable(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	w := connect(t, pgtest.Database(t))
	w.replace(many(2000, "free"))
	w.exec("ANALYZE sluice.table_rows; SET enable_seqscan = off")
	running := w.number("SELECT pg_current_xact_id()::text::bigint")
	w.put(customers, "a", "pro")
	snapshot := fmt.Sprintf("%d:%d:%[1]d", running, running+1)
	rows, _ := w.conn.Query(t.Context(), "EXPLAIN ANALYZE "+changesSQL, snapshot, customers.Namespace, customers.Name, 100)
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if plan := strings.Join(lines, "\n"); err != nil || strings.Contains(plan, "Rows Removed") {
		t.Errorf("the plan reads unchanged rows (error %v):\n%s", err, plan)
	}
}

func TestTheDatabaseLearnsWhatPoliciesRead(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	e := start(t, url, customers)
	e.budget.Store(1 << 20)
	e.awaitPolls(2)
	if n := w.number("SELECT count(*) FROM sluice.table_readers WHERE (name, pool, columns, max_bytes) = ('customers', 'eu', '{plan}'::text[], 1 << 20)"); n != 1 {
		t.Errorf("%d rows describe the reader, want 1", n)
	}
}

func TestTheDatabaseReplacesTheRowsOfAPeer(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	w := connect(t, url)
	e := start(t, url, customers)
	e.awaitStatus(func(s Status) bool { return s.Tried })
	rows := table.New()
	if err := rows.Put("b", []table.Field{{Column: "plan", Value: "old"}}); err != nil {
		t.Fatal(err)
	}
	if !e.Adopt(customers, rows.Table(), time.Now(), time.Now()) {
		t.Fatal("the enforcer refuses the rows")
	}
	e.expect("b=old")
	w.put(customers, "a", "pro")
	e.await(customers, "a=pro")
	if e.Adopt(customers, table.New().Table(), time.Now(), time.Now()) || e.changes.Load() != 1 {
		t.Errorf("after %d changes, the table has %q", e.changes.Load(), e.plans(customers))
	}
}

// The announcement, which is a write, would notice it only after a minute.
func TestAPollLeavesAServerThatHasBecomeReadOnly(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	server := pgtest.Start(t)
	s := New(Options{Source: postgres.Source{URL: server.URL()}})
	defer s.poller.Close()
	if _, err := s.readHeads(t.Context(), []table.Name{customers}); err != nil {
		t.Fatal(err)
	}
	server.Exec("ALTER SYSTEM SET default_transaction_read_only = on")
	server.Exec("SELECT pg_reload_conf()")
	wait.Until(t, "a poll to fail", func() bool {
		_, err := s.readHeads(t.Context(), []table.Name{customers})
		return err != nil && strings.Contains(postgres.Describe(err), "connect to the primary")
	})
}
