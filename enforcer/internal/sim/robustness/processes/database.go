package processes

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
)

const (
	databasePort = 5432

	// firstDatabaseHost is the number of the address at which node 0 reaches the database. Each enforcer has its own,
	// because its connections come from that same address, and a cut must tell them apart.
	firstDatabaseHost = 200

	// maxSyncAge is the highest age, in seconds, of a sync that counts as recent.
	maxSyncAge = 1
)

// database is the PostgreSQL server of a cluster.
type database struct {
	mu     sync.Mutex // held while an action runs
	server *pgtest.Instance
	backup pgtest.Backup
}

var _ robustness.Database = (*Cluster)(nil)

func (c *Cluster) startDatabase() (err error) {
	var hosts []string
	for node := range c.script.Enforcers {
		hosts = append(hosts, c.subnet.host(firstDatabaseHost+node))
	}
	c.database.server, err = pgtest.Run(c.stage.Context, pgtest.Options{
		Address: c.subnet.address(firstDatabaseHost, databasePort), Settings: []string{"listen_addresses=" + strings.Join(hosts, ",")},
	})
	if err != nil || !c.script.HasTable() {
		return err
	}
	return c.writeTable()
}

// writeTable creates the schema as an enforcer would, and writes the row.
func (c *Cluster) writeTable() error {
	ctx := c.stage.Context
	conn, err := postgres.Source{URL: c.database.server.SocketURL()}.Connect(ctx)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, "SELECT sluice.put_row($1, $2, $3, $4::text::jsonb)", namespace, robustness.TableName, robustness.TableKey, robustness.TableRow)
	return errors.Join(err, conn.Close(ctx))
}

// closeDatabase leaves only the server's log.
func (c *Cluster) closeDatabase() {
	c.database.mu.Lock()
	defer c.database.mu.Unlock()
	if server := c.database.server; server != nil {
		c.leave("postgres.log", server.Log())
		if err := server.Close(); err != nil {
			c.t.Error(err)
		}
	}
}

// leave writes a file beside the logs.
func (c *Cluster) leave(name, text string) {
	if err := os.WriteFile(filepath.Join(c.stage.Dir, name), []byte(text), 0o600); err != nil {
		c.t.Error(err)
	}
}

// databaseURL returns the URL for an enforcer.
func (c *Cluster) databaseURL(node int) string {
	u, err := url.Parse(c.database.server.URL())
	c.must(err)
	u.Host = c.subnet.address(firstDatabaseHost+node, databasePort)
	return u.String()
}

// inBackground runs an action on the database, and lets Advance call done afterwards.
func (c *Cluster) inBackground(done func(), action func(*database) error) {
	c.database.mu.Lock()
	go func() {
		err := action(&c.database)
		c.database.mu.Unlock()
		c.finished <- func() {
			c.must(err)
			done()
		}
	}()
}

// SaveDatabase implements robustness.Database.
func (c *Cluster) SaveDatabase(done func()) {
	c.inBackground(done, func(d *database) (err error) {
		d.backup, err = d.server.Backup(c.stage.Context)
		return err
	})
}

// BreakDatabase implements robustness.Database.
func (c *Cluster) BreakDatabase(kind robustness.FaultKind, nodes []int, done func()) {
	c.inBackground(done, func(d *database) error {
		switch kind {
		case robustness.FreezeDatabase:
			return d.server.Freeze()
		case robustness.KillDatabase, robustness.RestoreDatabase:
			return d.server.Kill()
		case robustness.CutDatabase:
			var links [][2]int
			for node := range c.script.Enforcers {
				if len(nodes) == 0 || slices.Contains(nodes, node) {
					links = append(links, [2]int{firstDatabaseHost + node, firstDatabaseHost + node})
				}
			}
			return c.subnet.cut(&c.subnet.toDatabase, links)
		}
		return fmt.Errorf("%q is no fault of the database", kind)
	})
}

// RepairDatabase implements robustness.Database.
func (c *Cluster) RepairDatabase(kind robustness.FaultKind, done func()) {
	c.inBackground(done, func(d *database) error {
		switch kind {
		case robustness.FreezeDatabase:
			return d.server.Thaw()
		case robustness.KillDatabase:
			return d.server.Restart(c.stage.Context)
		case robustness.RestoreDatabase:
			return d.server.Restore(c.stage.Context, d.backup)
		default:
			return c.subnet.cut(&c.subnet.toDatabase, nil)
		}
	})
}

// Synced implements robustness.Database.
func (c *Cluster) Synced() bool {
	for _, n := range c.nodes {
		if n.state != robustness.Ready || n.role == robustness.Guest {
			continue
		}
		state, err := n.process.State()
		c.must(err)
		if s := state.Storage; s == nil || s.Database == nil || s.Database.Problem != "" || s.Database.SyncAge > maxSyncAge {
			return false
		}
	}
	return true
}
