package dbsync

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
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
		for j := range p.Limits {
			id := policy.LimitID(p, &p.Limits[j])
			if s.engine.RecordRule(id, 0) == nil {
				continue
			}
			name := policy.CountsName(p, &p.Limits[j])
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
func (s *session) underLeftSeed(batch []engine.Name) (names []engine.Name) {
	if s.left.pool == "" {
		return nil
	}
	for _, name := range batch {
		name.Key = match.Hash(s.left.seed.Value, name.Limit, name.Parts)
		names = append(names, name)
	}
	return names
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
