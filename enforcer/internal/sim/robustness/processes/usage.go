package processes

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

const (
	usageSQL = "SELECT limit_name, client, coalesce(key[1], ''), sum(tokens)::bigint FROM sluice.usage GROUP BY 1, 2, 3"

	recordsSQL = `COPY (SELECT c.key, r.* FROM sluice.records r LEFT JOIN sluice.clients c USING (counter) ORDER BY counter, since)
TO STDOUT (FORMAT csv, HEADER)`
)

// Usage implements robustness.Database. The rows behind the view stay in a file beside the logs.
func (c *Cluster) Usage(clients []string) (usage map[robustness.Payer]int64, keyless []robustness.Payer) {
	ctx := c.stage.Context
	conn, err := pgx.Connect(ctx, c.database.server.SocketURL())
	c.must(err)
	defer func() { c.must(conn.Close(ctx)) }()

	var records strings.Builder
	_, err = conn.PgConn().CopyTo(ctx, &records, recordsSQL)
	c.must(err)
	c.leave("records.csv", records.String())

	usage = map[robustness.Payer]int64{}
	names := c.namesByHash(conn, clients)
	payer := robustness.Payer{}
	hash := ""
	tokens := int64(0)
	rows, _ := conn.Query(ctx, usageSQL) // rows has the error
	_, err = pgx.ForEachRow(rows, []any{&payer.Limit, &hash, &payer.Client, &tokens}, func() error {
		if payer.Client == "" {
			payer.Client = cmp.Or(names[hash], hash)
			keyless = append(keyless, payer)
		}
		usage[payer] += tokens
		return nil
	})
	c.must(err)
	return usage, keyless
}

// namesByHash hashes the clients for each limit and seed in the database.
func (c *Cluster) namesByHash(conn *pgx.Conn, clients []string) map[string]string {
	names := map[string]string{}
	seed := []byte(nil)
	id := int64(0)
	rows, _ := conn.Query(c.stage.Context, "SELECT s.seed, l.id FROM sluice.spaces s, sluice.limits l") // rows has the error
	_, err := pgx.ForEachRow(rows, []any{&seed, &id}, func() error {
		for _, name := range clients {
			key := match.Hash(match.Seed(seed), uint64(id), []string{name})
			names[fmt.Sprintf("%016x%016x", key.Hi, key.Lo)] = name
		}
		return nil
	})
	c.must(err)
	return names
}
