package dbsync

import (
	"bytes"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// pageRows is the number of rows that the database looks at for one page, and about the number that one step of a
// comparison writes. Larger: heartbeats are late. Smaller: a distant database takes longer.
const pageRows = 20_000

// comparison is the progress of comparing the records of some partitions with the database, in the order of their keys.
type comparison struct {
	partitions record.Partitions
	after      limit.Key
}

// followOwners begins a comparison if the enforcer owns new keys: their last owner may have crashed, or may not have
// reached the database. It reports whether the owned keys have changed.
func (s *session) followOwners() bool {
	table := s.engine.Members().Table
	if table == s.table {
		return false
	}
	old := s.owned
	owned := record.Owned(table)
	next := &comparison{}
	for i := range owned {
		next.partitions[i] = owned[i] &^ old[i]
		if s.comparison != nil {
			next.partitions[i] |= owned[i] & s.comparison.partitions[i]
		}
	}
	if gained := *owned != *old && next.partitions != (record.Partitions{}); gained || s.table == nil {
		s.comparison = next
	}
	s.table = table
	s.owned = owned
	return *owned != *old
}

// compare merges the next page of the database, and writes the rows that the page lacks and the crossings of its keys.
func (s *session) compare(ctx context.Context) error {
	c := s.comparison
	p, err := s.readPage(ctx, s.filter, c.after, &c.partitions)
	if err != nil {
		return err
	}
	for i, from := 0, 0; i < len(p.ends); i++ {
		if to := p.ends[i]; to-from >= mergeBytes || i == len(p.ends)-1 {
			if err := s.merge(p.data[from:to]); err != nil {
				return err
			}
			from = to
		}
	}
	w := &record.Watch{Now: s.Now(), Thresholds: s.engine.Snapshot().Thresholds}
	missing, last := s.missingRows(c, p, w)
	if err := s.writeRows(ctx, &s.tender, missing); err != nil {
		return err
	}
	if err := s.writeCrossings(ctx, &s.tender, w.Found); err != nil {
		return err
	}
	s.noteAdvance()
	c.after = last
	if last == lastKey {
		s.comparison = nil
		s.compared.Store(true)
		s.setStored(func(st *record.Stored) { st.Behind = false })
		s.noteProgress()
	}
	return nil
}

// missingRows returns the rows in memory that a page lacks, up to a last key. That is the end of the page, unless too
// many are missing. It adds the crossings of the same keys to w.
func (s *session) missingRows(c *comparison, p *page, w *record.Watch) (missing []record.Row, last limit.Key) {
	wanted := func(k limit.Key) bool {
		return c.partitions.Has(k) && record.CompareKeys(k, c.after) > 0 && record.CompareKeys(k, p.last) <= 0
	}
	for part := record.PartOf(c.after); ; part++ {
		s.engine.Records().FindCrossings(w, part, wanted)
		rows := s.engine.Records().Export(nil, part, wanted)
		s.noteExpiry(rows) // an earlier session may have written them, but no heartbeat
		rows = slices.DeleteFunc(rows, func(r record.Row) bool {
			stored, ok := p.versions[r.RowID]
			return ok && bytes.Compare(stored.rank, r.Rank) >= 0 && slices.Contains(stored.spaces, s.spaceOf(r.Limit))
		})
		missing = append(missing, rows...)
		if part == record.PartOf(p.last) {
			return missing, p.last
		}
		if len(missing) >= pageRows {
			return missing, record.LastKeyOf(part)
		}
	}
}

// page has the rows of all keys in a range.
type page struct {
	last     limit.Key
	data     []byte // for the engine
	ends     []int  // of each row in data
	versions map[record.RowID]version
}

type version struct {
	rank   []byte
	spaces []int64
}

// pageSQL returns at least one row, for the last key. It finds that key first, so that the rows of other pools cannot
// make a page take long. An expired checkpoint or reset stays while it replaces any row. It is left out if a later one
// replaces it: the refunds between the two have expired, and a longer period would count its usage without them.
const pageSQL = `
WITH page AS MATERIALIZED (
    SELECT coalesce((SELECT counter FROM sluice.records WHERE counter > $1 ORDER BY counter OFFSET $2 LIMIT 1),
        'ffffffff-ffff-ffff-ffff-ffffffffffff') AS last)
SELECT last, r.* FROM page LEFT JOIN LATERAL (
    SELECT counter, slice_end, since, writer, hold, rank, spaces, data FROM sluice.records stored
    WHERE counter > $1 AND counter <= last
        AND (expires_at > $3 OR slice_end = 0 AND NOT EXISTS (
            SELECT FROM sluice.covering(stored.counter, stored.since, stored.spaces) c WHERE c.covers_from <= stored.covers_from OFFSET 0))
        AND ($4 = ANY (spaces) OR $5 = ANY (spaces) AND limit_id = ANY ($6))
        AND ($7::bytea IS NULL OR get_bit($7, ` + partitionSQL + `) = 1)
    ORDER BY counter) r ON true`

// readPage reads the rows after a key. Without partitions, it reads those of all keys, and only their data.
func (s *Syncer) readPage(ctx context.Context, f filter, after limit.Key, partitions *record.Partitions) (*page, error) {
	p := &page{versions: map[record.RowID]version{}}
	var bits []byte
	if partitions != nil {
		bits = partitions[:]
	}
	b := &pgx.Batch{}
	b.Queue(pageSQL, uuidOf(after), pageRows, s.Now().Time(), f.own, f.shared, f.globalIDs, bits).Query(func(rows pgx.Rows) error {
		var last [16]byte
		var counter *[16]byte
		var end, since, writer, hold *int64
		var v version
		var data []byte
		_, err := pgx.ForEachRow(rows, []any{&last, &counter, &end, &since, &writer, &hold, &v.rank, &v.spaces, &data}, func() error {
			s.tender.Extend()
			p.last = keyOf(last)
			if counter == nil {
				return nil
			}
			id := record.RowID{Key: keyOf(*counter), End: limit.Instant(*end), Since: limit.Instant(*since), Writer: uint64(*writer), Hold: uint32(*hold)}
			p.data = record.AppendData(p.data, id.Key, data)
			p.ends = append(p.ends, len(p.data))
			if partitions != nil {
				p.versions[id] = v // pgx allocates new slices for each row
			}
			return nil
		})
		return err
	})
	err := s.tender.Send(ctx, b)
	s.countRows(0, len(p.ends))
	return p, err
}
