package main

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"text/tabwriter"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// sizeRun is a pool of three enforcers with many clients, and its database.
type sizeRun struct {
	*stage
	table   *tabwriter.Writer
	clients int
	pods    []*pod
	db      *pgx.Conn
}

// databaseSize measures the rows, the sizes and the time to start for a number of clients.
func (s *stage) databaseSize(t *tabwriter.Writer, clients int) error {
	server, err := s.startDatabase()
	if err != nil {
		return err
	}
	defer func() { _ = server.Close() }()
	r := &sizeRun{stage: s, table: t, clients: clients}
	if r.db, err = pgx.Connect(s.Context, server.URL()); err != nil {
		return err
	}
	defer func() { _ = r.db.Close(s.Context) }()
	if r.pods, err = s.startPool(3, []quota{databaseQuota}, withDatabase(server, "--max-keys", fmt.Sprint(max(2*clients, 1_000_000)))); err != nil {
		return err
	}
	defer stopPool(r.pods)
	for _, step := range []func() error{
		func() error { return r.callAll("first call of each", 1) },
		func() error { return r.callAll("second call of each", 2) },
		func() error { return r.printMemory("under load") },
		r.reload,
		func() error { return r.printMemory("during the start") },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *sizeRun) print(what, format string, args ...any) {
	r.Say("%d clients, %s: %s", r.clients, what, fmt.Sprintf(format, args...))
	line(r.table, fmt.Sprintf("%d clients, %s", r.clients, what), fmt.Sprintf(format, args...), "", true)
}

// callAll sends one call of each client as fast as it can, and waits until the database has that many tokens of each.
// A client always calls the same enforcer. So its first call inserts a row, and the second one mostly updates it.
func (r *sizeRun) callAll(what string, tokens int) error {
	before, err := r.rowsWritten()
	if err != nil {
		return err
	}
	began := time.Now()
	var next atomic.Int64
	all, ctx := errgroup.WithContext(r.Context)
	for range callers {
		all.Go(func() error {
			var answer rlsv3.RateLimitResponse
			for client := int(next.Add(1)); client <= r.clients; client = int(next.Add(1)) {
				call := load.Call(databaseQuota.domain, fmt.Sprint("client-", client))
				if admitted, err := load.Ask(ctx, r.pods[client%len(r.pods)].conn, call, &answer); !admitted {
					return errors.Join(fmt.Errorf("client %d was not admitted", client), err)
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	called := time.Since(began)
	if err := r.awaitTokens(tokens * r.clients); err != nil {
		return err
	}
	stored := time.Since(began)
	after, err := r.rowsWritten()
	if err != nil {
		return err
	}
	r.print(what, "%.0f calls/s, %.0f rows/s, %.2f rows written for each call, all stored %.1f s after the last call",
		float64(r.clients)/called.Seconds(), (after-before)/stored.Seconds(), (after-before)/float64(r.clients), (stored - called).Seconds())
	return r.printSize("size after the " + what)
}

// awaitTokens asks only after each sync, because the query reads the whole table.
func (r *sizeRun) awaitTokens(want int) error {
	_, err := r.Within("all tokens", 10*time.Minute, func() error {
		if err := r.awaitSync(r.pods); err != nil {
			return err
		}
		var got int
		err := r.db.QueryRow(r.Context, "SELECT coalesce(sum(tokens), 0) FROM sluice.records").Scan(&got)
		if err == nil && got != want {
			err = fmt.Errorf("the database has %d tokens, want %d", got, want)
		}
		return err
	})
	return err
}

func (r *sizeRun) rowsWritten() (rows float64, err error) {
	for _, p := range r.pods {
		db, err := databaseOf(p)
		if err != nil {
			return 0, err
		}
		rows += float64(db.RowsWritten)
	}
	return rows, nil
}

func (r *sizeRun) printSize(what string) error {
	var rows, bytes float64
	err := r.db.QueryRow(r.Context, `SELECT (SELECT count(*) FROM sluice.records), sum(pg_total_relation_size(oid))
		FROM pg_class WHERE relkind = 'r' AND relnamespace = 'sluice'::regnamespace`).Scan(&rows, &bytes)
	if err == nil {
		r.print(what, "%.0f rows, %.0f MB with indexes, %.0f bytes for each row", rows, bytes/1e6, bytes/rows)
	}
	return err
}

func (r *sizeRun) printMemory(when string) error {
	var most float64
	for _, p := range r.pods {
		peak, err := p.PeakMemory()
		if err != nil {
			return err
		}
		most = max(most, peak)
	}
	r.print("highest memory of an enforcer "+when, "%.0f MB", most/1e6)
	return nil
}

// reload kills all enforcers, starts them with new names, and waits until they have loaded the records.
func (r *sizeRun) reload() error {
	var pool program.Pool
	for _, p := range r.pods {
		p.Signal(os.Kill)
		pool = append(pool, p.Enforcer)
	}
	began := time.Now()
	for _, e := range pool {
		e.Kill()
		e.Name += "-new"
		if err := e.Restart(); err != nil {
			return err
		}
	}
	for _, e := range pool {
		if _, err := r.Within(e.Name+" to be ready", 10*time.Minute, e.Ready); err != nil {
			return err
		}
	}
	ready := time.Since(began)
	if err := errors.Join(pool.AwaitConnected(), r.awaitSync(r.pods)); err != nil {
		return err
	}
	var read uint64
	for _, p := range r.pods {
		db, err := databaseOf(p)
		if err != nil {
			return err
		}
		read += db.RowsRead
	}
	if read < uint64(r.clients) {
		return fmt.Errorf("the new enforcers have read only %d rows of %d clients", read, r.clients)
	}
	r.print("start of three new enforcers", "ready after %.1f s, synced after %.1f s, %d rows read", ready.Seconds(), time.Since(began).Seconds(), read)
	return nil
}
