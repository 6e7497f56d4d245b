package dbsync

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file writes the names of limits and clients for the usage view.

const limitsSQL = `
INSERT INTO sluice.limits (id, namespace, policy, name)
SELECT * FROM unnest($1::bigint[], $2::text[], $3::text[], $4::text[]) ORDER BY 1 ON CONFLICT DO NOTHING`

// queueLimits writes the names of the limits with records, if the policies have changed. A renamed limit keeps its first
// name, so that queries go on finding it, and exports do not bill a period again.
func (s *session) queueLimits(b *pgx.Batch, snapshot *policy.Snapshot) {
	if snapshot == s.snapshot {
		return
	}
	s.snapshot = snapshot
	var ids []int64
	var namespaces, policies, names []string
	for i := range snapshot.Document.Policies {
		p := &snapshot.Document.Policies[i]
		for _, l := range p.CountedLimits() {
			id := policy.LimitID(p, &l)
			if s.engine.RecordRule(id, 0) == nil {
				continue
			}
			name := policy.CountsName(p, &l)
			ids = append(ids, int64(id))
			names = append(names, s.tender.Text(name.Limit))
			namespaces = append(namespaces, s.tender.Text(name.Namespace))
			policies = append(policies, s.tender.Text(name.Policy))
		}
	}
	b.Queue(limitsSQL, ids, namespaces, policies, names)
}

const clientsSQL = `
INSERT INTO sluice.clients AS old (counter, key)
SELECT counter, key::text[] FROM unnest($1::uuid[], $2::text[]) AS new (counter, key)
ORDER BY counter ON CONFLICT (counter) DO UPDATE SET written_at = now() WHERE old.written_at < now() - interval '30 minutes'`

const leftClientsSQL = `
INSERT INTO sluice.clients (counter, key)
SELECT counter, key::text[] FROM unnest($1::uuid[], $2::text[]) AS new (counter, key)
WHERE EXISTS (SELECT FROM sluice.records r WHERE r.counter = new.counter) OR EXISTS (SELECT FROM sluice.totals t WHERE t.counter = new.counter)
ORDER BY counter ON CONFLICT DO NOTHING`

// arrayEscapes quotes an element of an array in SQL.
var arrayEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// writeNames writes one batch of the names of clients.
func (s *session) writeNames(ctx context.Context) (more bool, _ error) {
	const batchBytes = 256 << 10
	batch := s.engine.Names().Take(nil, batchBytes)
	if len(batch) == 0 {
		return false, nil
	}
	if err := s.insertNames(ctx, leftClientsSQL, s.underLeftSeed(batch)); err != nil {
		return false, err
	}
	return len(batch) > batchRows/4, s.insertNames(ctx, clientsSQL, batch)
}

// underLeftSeed returns the names with their keys under the seed that the pool has left. Enforcers without the database could not
// write those, so the usage of that time would be billed to no client.
func (s *session) underLeftSeed(batch []engine.Name) []engine.Name {
	if s.left.pool == "" {
		return nil
	}
	return underSeed(s.left.seed.Value, batch)
}

// underSeed returns the names whose keys differ under a seed, with those keys.
func underSeed(seed match.Seed, batch []engine.Name) (names []engine.Name) {
	for _, name := range batch {
		if key := match.Hash(seed, name.Limit, name.Parts); key != name.Key {
			name.Key = key
			names = append(names, name)
		}
	}
	return names
}

// storedNamesSQL returns a page of names. The limit is 0 for a client without usage.
const storedNamesSQL = `
SELECT counter, key, coalesce(
    (SELECT limit_id FROM sluice.records r WHERE r.counter = c.counter ORDER BY slice_end LIMIT 1),
    (SELECT limit_id FROM sluice.totals t WHERE t.counter = c.counter ORDER BY period_end LIMIT 1), 0)
FROM sluice.clients c WHERE counter > $1 ORDER BY counter LIMIT $2`

// copyNames gives a page of the stored names to the same clients under the pool's other seed, because an idle client may never
// bring its name again. The owner of the first partition makes one pass, after all enforcers have written their rows.
func (s *session) copyNames(ctx context.Context) error {
	if owner, _ := s.table.At(0); owner != pool.Self || s.left.pool == "" || s.poolWrittenUntil <= s.began || s.lastCopiedName == lastKey {
		return nil
	}
	stored, err := s.readNames(ctx, s.lastCopiedName)
	if err != nil {
		return err
	}
	s.lastCopiedName = lastKey
	if len(stored) == batchRows {
		s.lastCopiedName = stored[batchRows-1].Key
	}
	return s.insertNames(ctx, leftClientsSQL, append(s.underLeftSeed(stored), underSeed(s.seed, stored)...))
}

func (s *session) readNames(ctx context.Context, after limit.Key) (names []engine.Name, _ error) {
	b := &pgx.Batch{}
	b.Queue(storedNamesSQL, uuidOf(after), batchRows).Query(func(rows pgx.Rows) error {
		var counter [16]byte
		var parts []string // pgx allocates a new slice for each row
		var id int64
		_, err := pgx.ForEachRow(rows, []any{&counter, &parts, &id}, func() error {
			s.tender.Extend()
			names = append(names, engine.Name{Key: keyOf(counter), Limit: uint64(id), Parts: parts})
			return nil
		})
		return err
	})
	err := s.tender.Send(ctx, b)
	return names, err
}

func (s *session) insertNames(ctx context.Context, query string, batch []engine.Name) error {
	if len(batch) == 0 {
		return nil
	}
	slices.SortFunc(batch, func(a, b engine.Name) int { return record.CompareKeys(a.Key, b.Key) })
	batch = slices.CompactFunc(batch, func(a, b engine.Name) bool { return a.Key == b.Key })
	counters := make([][16]byte, len(batch))
	keys := make([]string, len(batch))
	for i, name := range batch {
		parts := make([]string, len(name.Parts))
		for j, part := range name.Parts {
			parts[j] = `"` + arrayEscapes.Replace(s.tender.Text(part)) + `"`
		}
		counters[i] = uuidOf(name.Key)
		keys[i] = "{" + strings.Join(parts, ",") + "}"
	}
	return s.tender.Exec(ctx, query, counters, keys)
}
