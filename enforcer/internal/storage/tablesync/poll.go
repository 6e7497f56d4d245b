package tablesync

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
)

const (
	// maxGap is the age of its last poll above which a table is reloaded. The markers of deleted rows stay for a day
	// after their statement, and the other half is for a transaction that commits late.
	maxGap = 12 * time.Hour
)

var errMissing = errors.New("the database has no such table: check its name, or write its rows with sluice.replace_rows")

// version identifies the content of a table. It is the same for two reads only if there was no write in between.
type version struct {
	// history changes when the database may have lost commits, or may reuse their transaction IDs.
	history string

	tx        uint64 // of the last write
	writtenAt int64  // in microseconds since 1970
}

// position says how far a table has been read.
type position struct {
	version
	snapshot string
	nextTx   uint64 // the snapshot saw neither this transaction nor a later one
}

// positionSQL has the fields of a position, for a row h of sluice.table_heads.
var positionSQL = postgres.HistorySQL("sluice.table_rows") + `,
    h.tx::text::bigint, (extract(epoch FROM h.written_at) * 1000000)::bigint,
    pg_current_snapshot()::text, pg_snapshot_xmax(pg_current_snapshot())::text::bigint`

func (p *position) targets() []any {
	return []any{&p.history, &p.tx, &p.writtenAt, &p.snapshot, &p.nextTx}
}

var headsSQL = `
SELECT namespace, name, ` + positionSQL + `
FROM sluice.table_heads h JOIN unnest($1::text[], $2::text[]) AS wanted (namespace, name) USING (namespace, name)`

// poll brings each table up to date, or leaves it to the load loop.
func (s *Syncer) poll(ctx context.Context, names []table.Name) error {
	began := s.now()
	entries := s.notQueued(names) // the heads may be older than a load that ends meanwhile
	if err := s.announce(ctx, names); err != nil {
		return err
	}
	heads, err := s.readHeads(ctx, names)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if s.triage(e, heads[e.Name], began) && !s.update(ctx, e, false) {
			break // the next poll shows whether the failure concerns other tables
		}
	}
	return nil
}

// notQueued returns the entries that belong to the poll loop.
func (s *Syncer) notQueued(names []table.Name) (entries []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		if e := s.entries[name]; e.queuedAt.IsZero() {
			entries = append(entries, e)
		}
	}
	return entries
}

// readHeads returns the current positions of the tables that exist.
func (s *Syncer) readHeads(ctx context.Context, names []table.Name) (map[table.Name]position, error) {
	namespaces, tables := split(names)
	b := &pgx.Batch{}
	postgres.QueueIsPrimary(b)
	heads := map[table.Name]position{}
	b.Queue(headsSQL, namespaces, tables).Query(func(rows pgx.Rows) error {
		var name table.Name
		var head position
		_, err := pgx.ForEachRow(rows, append([]any{&name.Namespace, &name.Name}, head.targets()...), func() error {
			heads[name] = head
			return nil
		})
		return err
	})
	return heads, s.poller.Read(ctx, b)
}

// triage compares a table with its head, which was read after an instant and is zero if the table is missing. It reports
// whether the poll loop should read its changes.
func (s *Syncer) triage(e *entry, head position, began time.Time) bool {
	budget := s.MaxBytes(e.Name.Namespace)
	s.mu.Lock()
	defer s.mu.Unlock()
	if head == (position{}) {
		s.noteLocked(e, errMissing.Error())
		return false
	}
	e.WrittenAt = time.UnixMicro(head.writtenAt)
	switch {
	case e.Loaded && head.version == e.at.version:
		e.PolledAt = began
		s.noteLocked(e, "")
		s.warnOfColumnsLocked(e)
	case began.Before(e.retryAt):
	case e.OverBudget && head.version == e.refused && s.roomLocked(e, budget) <= e.refusedRoom:
	case e.Loaded && head.follows(e.at) && s.now().Sub(e.PolledAt) < maxGap:
		return true
	default:
		s.queueLocked(e)
	}
	return false
}

// follows reports whether the database still has all that it had at an earlier position. Transaction IDs go back if a
// crash has lost asynchronous commits.
func (p position) follows(earlier position) bool {
	return p.history == earlier.history && p.nextTx >= earlier.nextTx
}
