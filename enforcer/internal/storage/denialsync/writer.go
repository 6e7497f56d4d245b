// Package denialsync writes the log of denials to PostgreSQL, for the view sluice.denials.
package denialsync

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/postgres"
)

const (
	// maxRows bounds the rows that wait for the database, at about 500 bytes each.
	maxRows = 20_000

	batchRows  = 1000
	retryDelay = 2 * time.Second

	// stopTimeout is shorter than the last sync of the records, so a silent database does not delay a stop any further.
	stopTimeout = 2 * time.Second
)

const insertSQL = `
INSERT INTO sluice.denial_rows (id, pool, enforcer, namespace, policy, limit_name, reason, shadow, hashes, key, rate,
    denied, first_at, last_at, retry_at, request_id, trace_id)
SELECT id, $1, node, namespace, policy, "limit", reason, shadow IS TRUE, client, key, rate, count, first, last, until, request_id, trace_id
FROM json_to_recordset($2::text::json) AS new (id bigint, node text, namespace text, policy text, "limit" text, reason text, shadow boolean,
    client text[], key text, rate text, count bigint, first timestamptz, last timestamptz, until timestamptz, request_id text, trace_id text)
ON CONFLICT DO NOTHING`

// row is a sum with an ID, which makes it safe to write again.
type row struct {
	denial.Sum
	ID int64 `json:"id"`
}

func newRow(s denial.Sum) row { return row{s, rand.Int64()} } //nolint:gosec // no secret

// Writer writes sums in the background. It is safe for concurrent use. Make one with New.
type Writer struct {
	pool string
	log  *slog.Logger
	wake chan struct{}

	// These belong to Run.
	connection  postgres.Connection
	problem     string
	stopTimeout time.Duration

	mu      sync.Mutex
	rows    []row
	omitted denial.Sum // of the rows for which there was no room
}

// New returns a Writer for the enforcers of a pool. It connects when it has something to write.
func New(source postgres.Source, pool string, log *slog.Logger) *Writer {
	return &Writer{pool: pool, log: log, wake: make(chan struct{}, 1), connection: postgres.Connection{Source: source}, stopTimeout: stopTimeout}
}

// Add queues sums, and does not block. Those beyond maxRows become one row with the reason denial.Omitted.
func (w *Writer) Add(sums []denial.Sum) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range sums {
		if len(w.rows) < maxRows {
			w.rows = append(w.rows, newRow(s))
			continue
		}
		w.omitted.Reason = denial.Omitted
		w.omitted.Node = s.Node
		w.omitted.Add(&s)
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// Run writes the queued sums until ctx ends, and then tries once more.
func (w *Writer) Run(ctx context.Context) {
	defer w.connection.Close()
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.stopTimeout)
			defer cancel()
			if err := w.writeAll(last); err != nil {
				w.log.Warn("the enforcer stops before sluice.denials has its newest denials; the log has them", "error", postgres.Describe(err))
			}
			return
		case <-w.wake:
		case <-retry:
		}
		err := w.writeAll(ctx)
		retry = nil
		if err != nil {
			retry = time.After(retryDelay)
		}
		if ctx.Err() == nil {
			w.report(err)
		}
	}
}

// report logs each new reason of a failure once.
func (w *Writer) report(err error) {
	problem := ""
	if err != nil {
		problem = postgres.Describe(err)
	}
	if problem != "" && problem != w.problem {
		w.log.Warn("cannot write denials to the database; trying again", "error", problem)
	}
	w.problem = problem
}

func (w *Writer) writeAll(ctx context.Context) error {
	for batch := w.next(0); len(batch) > 0; batch = w.next(len(batch)) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.write(ctx, batch); err != nil {
			w.connection.Close()
			return err
		}
	}
	return nil
}

// next removes the rows that have been written, and returns a copy of the next ones.
func (w *Writer) next(written int) []row {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rows = slices.Delete(w.rows, 0, written)
	if w.omitted.Count > 0 && len(w.rows) < maxRows {
		w.rows = append(w.rows, newRow(w.omitted))
		w.omitted = denial.Sum{}
	}
	return slices.Clone(w.rows[:min(len(w.rows), batchRows)])
}

func (w *Writer) write(ctx context.Context, batch []row) error {
	if err := w.connection.Connect(ctx); err != nil {
		return err
	}
	for i := range batch {
		r := &batch[i]
		for _, text := range []*string{&r.Node, &r.Namespace, &r.Policy, &r.Limit, &r.Key, &r.Rate, &r.RequestID} {
			*text = w.connection.Text(*text)
		}
	}
	rows, err := json.Marshal(batch)
	if err != nil {
		return err
	}
	insert := &pgx.Batch{}
	insert.Queue(insertSQL, w.pool, string(rows))
	return w.connection.Read(ctx, insert) // unlike Send, it ends with ctx
}
