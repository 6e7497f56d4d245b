package tablesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
)

// maxChanges is the number of changed rows above which a table is reloaded. Larger: the changes of other tables wait
// longer. Smaller: more reloads.
const maxChanges = 20_000

var (
	errOverBudget = errors.New("the table is too large")
	errReload     = errors.New("the table must be reloaded")
)

// queueLocked hands a table to the load loop.
func (s *Syncer) queueLocked(e *entry) {
	e.queuedAt = s.now()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// loadQueued is the load loop. It reads one table at a time, which bounds the memory.
func (s *Syncer) loadQueued(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		for e := s.nextQueued(); e != nil && ctx.Err() == nil; e = s.nextQueued() {
			s.update(ctx, e, true)
		}
		s.loader.Close()
	}
}

// nextQueued returns the table that has waited longest, or nil. Names break a tie, so that enforcers that start
// with a tight budget give it to the same tables.
func (s *Syncer) nextQueued() (next *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if !e.queuedAt.IsZero() && (next == nil || e.queuedAt.Before(next.queuedAt) || e.queuedAt.Equal(next.queuedAt) && e.Name.Compare(next.Name) < 0) {
			next = e
		}
	}
	return next
}

// update reads a whole table or its changes, and puts the result in force. It returns false if the read has failed.
func (s *Syncer) update(ctx context.Context, e *entry, whole bool) bool {
	began := s.now()
	budget := s.MaxBytes(e.Name.Namespace)
	s.mu.Lock()
	r := reader{conn: &s.loader, name: e.Name, editor: table.New(), room: s.roomLocked(e, budget)}
	if !whole {
		r.conn = &s.poller
		r.editor = e.rows.Edit()
		r.from = new(e.at)
	}
	old := e.rows
	s.mu.Unlock()
	rows, err := r.read(ctx)
	if err == nil && old != nil && rows.Bytes() <= r.room {
		s.Changing(e.Name, old, rows)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	took := s.now().Sub(began)
	e.queuedAt = (time.Time{})
	switch {
	case s.entries[e.Name] != e || ctx.Err() != nil: // nobody wants the result
	case errors.Is(err, errReload):
		s.queueLocked(e)
	case errors.Is(err, errOverBudget) || err == nil && rows.Bytes() > s.roomLocked(e, budget):
		s.refuseLocked(e, r.at.version, budget, took)
	case err != nil:
		s.noteLocked(e, postgres.Describe(err))
		s.pauseLocked(e, took)
		return false
	default:
		s.storeLocked(e, rows, r.at)
		e.WrittenAt = time.UnixMicro(r.at.writtenAt)
		e.PolledAt = began
		s.noteLocked(e, "")
		if whole {
			s.Log.Info("loaded a table", "table", e.Name.String(), "rows", e.Rows, "bytes", e.Bytes, "took", took.Round(time.Millisecond))
		}
	}
	return true
}

// reader reads one table once.
type reader struct {
	conn   *postgres.Connection
	name   table.Name
	editor *table.Editor
	from   *position // nil to read all rows
	room   int64     // in bytes

	at     position // of the result
	fields []table.Field
}

// One statement returns the position and then the rows, so both belong to the same snapshot.
var (
	headSQL = `
WITH h AS MATERIALIZED (SELECT * FROM sluice.table_heads WHERE namespace = $2 AND name = $3)
SELECT NULL, NULL::text[], ` + positionSQL + ` FROM h`

	rowsSQL = `
SELECT key, fields, NULL::text, NULL::bigint, NULL::bigint, NULL::text, NULL::bigint
FROM sluice.table_rows WHERE table_id = (SELECT id FROM h) AND `

	// allSQL has the parameters of changesSQL, and no snapshot.
	allSQL = headSQL + " UNION ALL " + rowsSQL + "fields IS NOT NULL AND $1::text IS NULL"

	// With OR or ANY, the planner would scan the whole table if one transaction has written most of it.
	changesSQL = headSQL + " UNION ALL " + rowsSQL + postgres.BeganLaterSQL +
		" UNION ALL SELECT r.* FROM " + postgres.RunningSQL + " running, LATERAL (" + rowsSQL + "tx = running OFFSET 0) r LIMIT $4"
)

// read returns the new rows. After an error the connection is closed.
func (r *reader) read(ctx context.Context) (*table.Table, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	b := &pgx.Batch{}
	var query *pgx.QueuedQuery
	if r.from == nil {
		b.Queue("SELECT set_config('statement_timeout', '10min', true)") // the timeout includes the time to send the rows
		query = b.Queue(allSQL, nil, r.name.Namespace, r.name.Name)
	} else {
		b.Queue("SELECT set_config('enable_seqscan', 'off', true)")                               // a new table has no statistics
		query = b.Queue(changesSQL, r.from.snapshot, r.name.Namespace, r.name.Name, maxChanges+2) // the head, and one too many
	}
	query.Query(func(rows pgx.Rows) error {
		err := r.scan(rows)
		if err != nil {
			stop() // or pgx would read the remaining rows
		}
		return err
	})
	if err := r.conn.Read(ctx, b); err != nil {
		r.conn.Close()
		return nil, err
	}
	return r.editor.Table(), nil
}

func (r *reader) scan(rows pgx.Rows) error {
	if !rows.Next() {
		return cmp.Or(rows.Err(), errMissing)
	}
	if err := rows.Scan(append([]any{nil, nil}, r.at.targets()...)...); err != nil {
		return err
	}
	if r.from != nil && !r.at.follows(*r.from) {
		return errReload
	}
	for count := 1; rows.Next(); count++ {
		r.conn.Extend()
		values := rows.RawValues()
		if err := r.apply(string(values[0]), values[1]); err != nil {
			return fmt.Errorf("row %q: %w", values[0], err)
		}
		switch {
		case r.from == nil && r.editor.Bytes() > r.room:
			return errOverBudget
		case r.from != nil && (count > maxChanges || r.editor.Bytes()/2 > r.room): // changes may replace rows, and so still fit
			return errReload
		}
	}
	return rows.Err()
}

// apply puts a row, or deletes it if the array of its fields is NULL.
func (r *reader) apply(key string, array []byte) (err error) {
	if array == nil {
		r.editor.Delete(key)
		return nil
	}
	if r.fields, err = appendFields(r.fields[:0], array); err != nil {
		return err
	}
	return r.editor.Put(key, r.fields)
}
