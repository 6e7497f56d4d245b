package storage

import (
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

func TestTheViewAndTheLogsHaveTheSameDenials(t *testing.T) {
	suite.Only(t, suite.Integration)
	server := pgtest.Start(t)
	t.Setenv("SLUICE_DENIAL_LOG", "100")
	p := launch(t, `  - {name: yearly, key: ["request.headers['x-api-key']"], rate: {requests: 1, per: Year}, algorithm: FixedWindow, sharing: Exact}`,
		"", store{url: server.URL(), name: "eu"})
	p.must(p.enforcers.AwaitConnected())
	for _, client := range []string{"alice", "bob"} {
		p.decide(0, client)
		for i := range poolSize {
			if p.decide(i, client) {
				t.Fatalf("enforcer %d admits %s again", i, client)
			}
		}
	}
	p.stop()

	var out strings.Builder
	why := plugin.Why{Key: []string{"alice"}}
	for _, e := range p.enforcers {
		why.Paths = append(why.Paths, e.Log)
	}
	if err := plugin.Run(t.Context(), plugin.Options{Out: &out}, why); err != nil || !strings.Contains(out.String(), "shop/web/yearly denied 3 requests") {
		t.Errorf("%v:\n%s", err, &out)
	}

	page, err := os.ReadFile("../../docs/denials.md")
	p.must(err)
	_, query, _ := strings.Cut(string(page), "```sql\n")
	query, _, _ = strings.Cut(query, ";")
	conn, err := pgx.Connect(t.Context(), server.URL())
	p.must(err)
	defer conn.Close(t.Context())
	var got string
	p.must(conn.QueryRow(t.Context(), "SELECT string_agg(concat_ws(' ', limit_name, reason, sum), ', ') FROM ("+query+") r").Scan(&got))
	if got != "yearly used_up 3" {
		t.Errorf("the query of docs/denials.md returns %q", got)
	}
}
