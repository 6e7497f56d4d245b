package postgres

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	// publishAll makes the server refuse updates and deletes in tables without a replica identity.
	publishAll = "CREATE PUBLICATION warehouse FOR ALL TABLES"

	tablesWithoutIdentity = `SELECT coalesce(string_agg(relname, ', '), '') FROM pg_class
		WHERE relnamespace = 'sluice'::regnamespace AND relkind = 'r' AND relreplident <> 'f' AND pg_get_replica_identity_index(oid) IS NULL`
)

func TestEachTableHasAReplicaIdentity(t *testing.T) {
	suite.Only(t, suite.Integration)
	wantValue(t, mustConnect(t, pgtest.Database(t)), tablesWithoutIdentity, "")
}

func TestAPublishedDatabaseMigrates(t *testing.T) {
	suite.Only(t, suite.Integration)
	for version := range migrations() {
		t.Run(fmt.Sprint("from version ", version), func(t *testing.T) {
			conn := connectBare(t, pgtest.Database(t), nil)
			mustExec(t, conn, publishAll)
			if version > 0 {
				wantProblem(t, migrate(t.Context(), conn, migrations()[:version]), "")
			}
			wantProblem(t, migrate(t.Context(), conn, migrations()), "")
			wantProblem(t, Maintain(t.Context(), conn, march), "")
		})
	}
}

func TestTheSchemaOfRelease05GetsItsReplicaIdentity(t *testing.T) {
	suite.Only(t, suite.Integration)
	conn := connectBare(t, pgtest.Database(t), nil)
	wantProblem(t, migrate(t.Context(), conn, migrations()[:5]), "")
	mustExec(t, conn, "ALTER TABLE sluice.overlap_search REPLICA IDENTITY DEFAULT")
	mustExec(t, conn, "INSERT INTO sluice.overlap_search VALUES (repeat('0', 32)::uuid)") // the search is unfinished
	mustExec(t, conn, publishAll)

	wantProblem(t, migrate(t.Context(), conn, migrations()), "")
	wantValue(t, conn, tablesWithoutIdentity, "")
	wantProblem(t, Maintain(t.Context(), conn, march), "")
	wantValue(t, conn, "SELECT count(*) FROM sluice.overlap_search", "0")
}
