package dbsync

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// maxNotified bounds the crossings that a session remembers, at about 80 bytes each. Smaller: it more often offers the
// database a crossing again, because a client above a threshold keeps sending requests.
const maxNotified = 100_000

// crossingsSQL keeps the first row of each crossing. All writers insert in the same order, so they cannot deadlock.
const crossingsSQL = `
INSERT INTO sluice.crossing_rows (counter, period_start, quota, percent, pool, limit_id, period_end, tokens, crossed_at, key_due)
SELECT counter, period_start, quota, percent, CASE WHEN global THEN '' ELSE $1 END, limit_id, period_end, tokens, crossed_at,
    CASE WHEN plain THEN now() + interval '5 minutes' END
FROM unnest($2::uuid[], $3::timestamptz[], $4::bigint[], $5::integer[], $6::boolean[], $7::bigint[], $8::timestamptz[], $9::bigint[],
    $10::timestamptz[], $11::boolean[]) AS new (counter, period_start, quota, percent, global, limit_id, period_end, tokens, crossed_at, plain)
ORDER BY 1, 2, 3, 4 ON CONFLICT DO NOTHING`

// notifier is what the write loop knows about notifyAt.
type notifier struct {
	watched  *policy.Snapshot // its thresholds have been applied to all records
	notified map[record.CrossingID]bool
}

// watchNewThresholds checks all records of the limits whose notifyAt has changed: their clients may be above a new
// threshold already, and may send no further request.
func (s *session) watchNewThresholds(ctx context.Context) error {
	snapshot := s.engine.Snapshot()
	if snapshot == s.watched {
		return nil
	}
	w := &record.Watch{Now: s.Now(), Thresholds: map[uint64][]int32{}}
	for id, percents := range snapshot.Thresholds {
		if !slices.Equal(percents, s.watched.Thresholds[id]) {
			w.Thresholds[id] = percents
		}
	}
	s.watched = snapshot
	if len(w.Thresholds) == 0 {
		return nil
	}
	owned := record.Owned(s.engine.Members().Table)
	for part := range record.Parts {
		s.engine.Records().FindCrossings(w, part, owned.Has)
		if len(w.Found) >= batchRows || part == record.Parts-1 {
			if err := s.writeNewCrossings(ctx, w); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeNewCrossings empties a Watch of the write loop, and writes the crossings that it has not written before.
func (s *session) writeNewCrossings(ctx context.Context, w *record.Watch) error {
	found := slices.DeleteFunc(w.Found, func(c record.Crossing) bool { return s.notified[c.CrossingID] })
	w.Found = w.Found[:0]
	if len(found) == 0 {
		return nil
	}
	if s.notified == nil || len(s.notified) >= maxNotified {
		s.notified = map[record.CrossingID]bool{}
	}
	for _, c := range found {
		s.notified[c.CrossingID] = true // an error ends the session
	}
	return s.writeCrossings(ctx, &s.writer, found)
}

// writeCrossings inserts the crossings that the database lacks. It changes the slice.
func (s *session) writeCrossings(ctx context.Context, c *postgres.Connection, found []record.Crossing) error {
	expired := s.Now().Add(-limit.Span(s.Retention)) // the cleanup may have deleted their first rows
	found = slices.DeleteFunc(found, func(x record.Crossing) bool { return x.PeriodEnd < expired })
	if len(found) == 0 {
		return nil
	}
	if s.engine.Seed().Value != s.seed {
		return errChanged
	}
	plain := map[uint64]bool{}
	snapshot := s.engine.Snapshot()
	for i := range snapshot.Meters {
		if m := &snapshot.Meters[i]; m.PlainKey && snapshot.Thresholds[m.Limit] != nil {
			plain[m.Limit] = true
		}
	}
	for batch := range slices.Chunk(found, batchRows) {
		err := c.Exec(ctx, crossingsSQL, s.Pool,
			column(batch, func(x *record.Crossing) [16]byte { return uuidOf(x.Key) }),
			column(batch, func(x *record.Crossing) time.Time { return x.PeriodStart.Time() }),
			column(batch, func(x *record.Crossing) int64 { return int64(x.Quota) }),
			column(batch, func(x *record.Crossing) int32 { return x.Percent }),
			column(batch, func(x *record.Crossing) bool { return s.globals[x.Limit] }),
			column(batch, func(x *record.Crossing) int64 { return int64(x.Limit) }),
			column(batch, func(x *record.Crossing) time.Time { return x.PeriodEnd.Time() }),
			column(batch, func(x *record.Crossing) int64 { return int64(x.Tokens) }),
			column(batch, func(x *record.Crossing) time.Time { return x.At.Time() }),
			column(batch, func(x *record.Crossing) bool { return plain[x.Limit] }))
		if err != nil {
			return err
		}
	}
	return nil
}
