package postgres

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/pgtest"
)

func TestConnectMigrates(t *testing.T) {
	source := Source{URL: pgtest.Database(t)}
	for range 2 {
		conn, err := source.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Exec(t.Context(), "SELECT FROM sluice.records"); err != nil {
			t.Error(err)
		}
		_ = conn.Close(t.Context())
	}
}
