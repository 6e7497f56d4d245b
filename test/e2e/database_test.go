package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const (
	// The database listens on the cluster's bridge, like the registry.
	databaseHost    = "198.18.255.1"
	databaseAddress = databaseHost + ":15432"

	rightPassword, wrongPassword = "right-Secret-1", "wrong-Secret-2"
)

// database is a PostgreSQL server on this machine. It requires TLS, and enforcers use a role without special rights.
type database struct {
	*pgtest.Instance
	ca []byte
}

func startDatabase(t *testing.T) *database {
	t.Helper()
	ca := certtest.New(t)
	own := ca.Issue(databaseHost)
	server, err := pgtest.Run(t.Context(), pgtest.Options{
		Address: databaseAddress, Settings: []string{"ssl=on"},
		Files: map[string][]byte{
			"server.crt": own.Certificate, "server.key": own.Key,
			"pg_hba.conf": []byte("local all all trust\nhostssl postgres enforcers all scram-sha-256\n"),
		},
	})
	must(t, err)
	t.Cleanup(func() { must(t, server.Close()) })
	must(t, server.Exec(t.Context(), "CREATE ROLE enforcers LOGIN PASSWORD '"+rightPassword+"'; CREATE SCHEMA sluice AUTHORIZATION enforcers"))
	return &database{server, ca.PEM}
}

func databaseURL(password string) string {
	return "postgresql://enforcers:" + password + "@" + databaseAddress + "/postgres"
}

// secret returns the manifest of the pool's Secret.
func (db *database) secret(password string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: sluice-db, namespace: %s}, stringData: {uri: %q, ca.crt: %q}}",
		system, databaseURL(password), db.ca)
}

// awaitUsage waits until sluice.usage has exactly the admitted requests of globalPolicy. The view has only hashes of
// the clients, so it compares sorted lists.
func (db *database) awaitUsage(ctx context.Context, used *[clients]int) error {
	conn, err := pgx.Connect(ctx, db.SocketURL())
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	want := slices.Sorted(slices.Values(used[:]))
	return await(ctx, "the usage", func() error {
		rows, _ := conn.Query(ctx, "SELECT sum(tokens)::int FROM sluice.usage WHERE policy = 'global' GROUP BY client ORDER BY 1")
		got, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the view has %v, want %v", got, want)
		}
		return err
	})
}

// startStandalone runs a second pool of one enforcer with globalPolicy, outside the cluster, until the end of the test.
func (db *database) startStandalone(t *testing.T) *grpc.ClientConn {
	t.Helper()
	stage, err := program.NewStageIn(t.Context(), t.TempDir(), t.Output())
	must(t, err)
	t.Cleanup(stage.Close)
	write := func(name, text string) string {
		path := filepath.Join(stage.Dir, name)
		must(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	write("ca.crt", string(db.ca))
	e, err := stage.NewEnforcer("standalone", root+"/bin/enforcer", "--policies", write("global.yaml", globalPolicy),
		"--postgres-url-file", write("uri", databaseURL(rightPassword)), "--postgres-pool", "standalone")
	must(t, err)
	must(t, e.Start())
	must(t, e.AwaitReady())
	conn, err := grpc.NewClient(e.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}
