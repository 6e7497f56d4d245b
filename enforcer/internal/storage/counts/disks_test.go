package counts

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// patient are the timeouts for tests that are not about them.
var patient = timeouts{start: time.Minute, reconnect: time.Minute, answer: time.Minute}

// testDatabase makes and inspects the disks of a test in PostgreSQL.
type testDatabase struct {
	t     *testing.T
	url   string
	conn  *pgx.Conn
	pools int
}

func newTestDatabase(t *testing.T, url string) *testDatabase {
	db := &testDatabase{t: t, url: url}
	t.Cleanup(func() {
		if db.conn != nil {
			_ = db.conn.Close(context.Background())
		}
	})
	return db
}

// newDisk returns a pool with a new name. Each Store that is opened with it begins a volume, see openDisk.
func (db *testDatabase) newDisk() *database {
	db.pools++
	return &database{session: session{source: postgres.Source{URL: db.url}, timeouts: patient}, pool: fmt.Sprint("pool-", db.pools)}
}

// number runs a statement, and returns its first value, or 0.
func (db *testDatabase) number(sql string, args ...any) (n int) {
	db.t.Helper()
	var err error
	if db.conn == nil || db.conn.Ping(db.t.Context()) != nil {
		if db.conn, err = (postgres.Source{URL: db.url}).Connect(db.t.Context()); err != nil {
			db.t.Fatal(err)
		}
	}
	rows, _ := db.conn.Query(db.t.Context(), sql, args...)
	if _, err := pgx.ForEachRow(rows, []any{&n}, func() error { return nil }); err != nil {
		db.t.Fatal(err)
	}
	return n
}

// openDisk opens a Store. A database only says where, so it can be opened many times like the other disks.
func openDisk(d disk, maxCounts int) *Store {
	log := slog.New(slog.DiscardHandler)
	if where, ok := d.(*database); ok {
		d := *where
		return d.newStore(context.Background(), maxCounts, log)
	}
	return newStore(d, maxCounts, log)
}

// eachStore runs a test with folders, and with PostgreSQL.
func eachStore(t *testing.T, test func(t *testing.T, newDisk func() disk)) {
	t.Run("folder", func(t *testing.T) { test(t, func() disk { return folder(t.TempDir()) }) })
	t.Run("postgres", func(t *testing.T) {
		suite.Part(t, suite.Integration)
		db := newTestDatabase(t, pgtest.Database(t))
		test(t, func() disk { return db.newDisk() })
	})
}

// newDatabasePool is newPool with disks in PostgreSQL.
func newDatabasePool(t *testing.T, l policy.Limit, url string) *testPool {
	p := newPool(t, l)
	p.db = newTestDatabase(t, url)
	return p
}

// eachDisk runs a test for a limit without records, with files and with PostgreSQL.
func eachDisk(t *testing.T, l policy.Limit, test func(*testing.T, *testPool)) {
	t.Run(countsFile, func(t *testing.T) { test(t, newPool(t, l)) })
	t.Run("postgres", func(t *testing.T) {
		suite.Part(t, suite.Integration)
		test(t, newDatabasePool(t, l, pgtest.Database(t)))
	})
}

// eachKindAndDisk is eachKind, and also runs the test with PostgreSQL.
func eachKindAndDisk(t *testing.T, test func(*testing.T, *testPool)) {
	t.Run(recordsFile, func(t *testing.T) { test(t, newPool(t, yearly)) })
	eachDisk(t, local, test)
}

// newDisk returns an empty disk that shares nothing with others.
func (p *testPool) newDisk() disk {
	if p.db != nil {
		return p.db.newDisk()
	}
	return &MemoryDisk{}
}

// poolDisks returns the disks of some enforcers. In a database they are all the same, as for the pods of a Deployment.
func (p *testPool) poolDisks(n int) (disks []disk) {
	for i := range n {
		disks = append(disks, p.newDisk())
		if p.db != nil {
			disks[i] = disks[0]
		}
	}
	return disks
}

// newRealDisk is newDisk with a folder in place of a MemoryDisk.
func (p *testPool) newRealDisk() disk {
	if p.db != nil {
		return p.db.newDisk()
	}
	return folder(p.t.TempDir())
}

// clone returns a snapshot of a result of newDisk.
func (p *testPool) clone(d disk) disk {
	if p.db == nil {
		return d.(*MemoryDisk).Clone()
	}
	clone := p.db.newDisk()
	p.db.number(`WITH volumes AS (
		INSERT INTO sluice.volumes (id, pool, claimed_at, backend, writes, seed, born, origin, ends)
		SELECT id # $3, $2, claimed_at, backend, writes, seed, born, origin, ends FROM sluice.volumes WHERE pool = $1
	) INSERT INTO sluice.volume_values SELECT id # $3, bucket, key, value
	FROM sluice.volume_values JOIN sluice.volumes ON id = volume WHERE pool = $1`, d.(*database).pool, clone.pool, int64(p.db.pools))
	return clone
}

// storedHolds returns the number of holds in the latest file on a result of newDisk.
func (p *testPool) storedHolds(d disk) int {
	if p.db == nil {
		return len(d.(*MemoryDisk).files[countsFile].buckets[holdsBucket])
	}
	return p.db.number("SELECT count(*) FROM sluice.volume_values JOIN sluice.volumes ON id = volume WHERE bucket = $2"+
		" AND written_at = (SELECT max(written_at) FROM sluice.volumes WHERE pool = $1)",
		d.(*database).pool, holdsBucket)
}

// hasSetAside reports whether a result of newDisk has counts of an earlier seed.
func (p *testPool) hasSetAside(d disk, keys [16]byte) bool {
	if p.db == nil {
		return d.earlier(countsFile, keys) != "" || d.earlier(recordsFile, keys) != ""
	}
	return p.db.number("SELECT count(*) FROM sluice.volumes WHERE pool = $1 AND seed = $2", d.(*database).pool, keys[:]) > 0
}
