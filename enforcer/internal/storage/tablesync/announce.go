package tablesync

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
)

// This file tells the writers of tables what the policies need, so that the database can refuse rows which they cannot use.

// announceInterval is how often the database learns which tables are wanted. It forgets them after an hour.
const announceInterval = time.Minute

// announcement describes a wanted table.
type announcement struct {
	name  table.Name
	reads table.Reads
	room  int64 // in bytes
}

// wantedSQL locks its rows in one order, so enforcers cannot deadlock. These locks also cover readerSQL.
const wantedSQL = `
INSERT INTO sluice.wanted_tables (namespace, name, wanted_at) SELECT *, now() FROM unnest($1::text[], $2::text[]) ORDER BY 1, 2
ON CONFLICT (namespace, name) DO UPDATE SET wanted_at = now()`

const readerSQL = `
INSERT INTO sluice.table_readers VALUES ($1, $2, $3, $4, $5, $6, $7, $8, now())
ON CONFLICT (namespace, name, pool) DO UPDATE
SET (columns, numbers, days, dates, max_bytes, wanted_at) = (excluded.columns, excluded.numbers, excluded.days, excluded.dates, excluded.max_bytes, now())`

// creditsSQL follows readerSQL, if the schema has the column.
const creditsSQL = `UPDATE sluice.table_readers SET credits = $4 WHERE (namespace, name, pool) = ($1, $2, $3) AND credits <> $4`

// announce writes the announcements of some tables if they have changed, or if it is time to repeat them.
func (s *Syncer) announce(ctx context.Context, names []table.Name) error {
	all := s.announcements(names)
	if s.poller.Conn != nil && reflect.DeepEqual(all, s.announced) && s.now().Sub(s.announcedAt) <= announceInterval {
		return nil
	}
	var hasReaders, hasCredits bool
	b := &pgx.Batch{}
	postgres.QueueHasReaders(b, &hasReaders)
	postgres.QueueIsCurrent(b, &hasCredits)
	if err := s.poller.Read(ctx, b); err != nil {
		return err
	}
	b = &pgx.Batch{}
	namespaces, tables := split(names)
	b.Queue(wantedSQL, namespaces, tables)
	s.announced = all
	s.announcedAt = s.now()
	if !hasReaders { // try again soon, because the migration may be under way
		s.announcedAt = s.announcedAt.Add(2*minPause - announceInterval)
		return s.poller.Read(ctx, b)
	}
	texts := func(names []string) []string {
		out := []string{} // not NULL
		for _, name := range names {
			out = append(out, s.poller.Text(name))
		}
		return out
	}
	for _, a := range all {
		b.Queue(readerSQL, a.name.Namespace, a.name.Name, s.Pool,
			texts(a.reads.Columns), texts(a.reads.Numbers), texts(a.reads.Days), texts(a.reads.Dates), a.room)
		if hasCredits {
			b.Queue(creditsSQL, a.name.Namespace, a.name.Name, s.Pool, texts(a.reads.Credits))
		}
	}
	return s.poller.Read(ctx, b)
}

func (s *Syncer) announcements(names []table.Name) (all []announcement) {
	const step = 16 << 10 // bytes; so that not each row of another table causes a write
	for _, name := range names {
		budget := s.MaxBytes(name.Namespace)
		s.mu.Lock()
		e := s.entries[name]
		all = append(all, announcement{name, e.reads, s.roomLocked(e, budget) / step * step})
		s.mu.Unlock()
	}
	return all
}

// split returns the parts of some names as arrays for SQL.
func split(names []table.Name) (namespaces, tables []string) {
	for _, name := range names {
		namespaces = append(namespaces, name.Namespace)
		tables = append(tables, name.Name)
	}
	return namespaces, tables
}

// warnOfColumnsLocked logs the columns that policies read and no row has. The load could not say that if it came before the policy.
func (s *Syncer) warnOfColumnsLocked(e *entry) {
	has := e.rows.Columns()
	lacking := slices.DeleteFunc(slices.Clone(e.reads.Columns), func(column string) bool {
		return e.Rows == 0 || slices.Contains(has, table.Spelling(has, column))
	})
	if len(lacking) > 0 && !slices.Equal(lacking, e.lacking) {
		s.Log.Warn("limits read columns that no row of their table has, so these are always empty", "table", e.Name.String(), "columns", lacking, "has", has)
	}
	e.lacking = lacking
}
