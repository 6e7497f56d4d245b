package dbsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// freshTime is the age up to which a heartbeat describes a running enforcer.
	freshTime = 10 * time.Second

	// strangerTime is how long enforcers with the pool's name may be outside the pool before that is reported.
	strangerTime = limit.Minute
)

var errRestored = errors.New("the database may have lost recent writes, or another enforcer has the same pool and node name")

// enforcer is the last heartbeat of an enforcer.
type enforcer struct {
	pool, node                     string
	space                          int64
	age                            time.Duration // by the clock of the database
	stopped                        bool
	counters                       int
	writtenUntil, poolWrittenUntil limit.Instant
}

// roster is what a heartbeat reads.
type roster struct {
	enforcers  []enforcer
	spaces     []space // the latest written first
	sharedSeed [16]byte
}

// heartbeatSQL returns no row if the last heartbeat of the session is missing. A restore may keep that one and still lose
// later writes, so it also returns the history of the records.
var heartbeatSQL = `
UPDATE sluice.enforcers SET heartbeat = $4, seen_at = now(), stopped = $5, counters = $6, written_until = $7,
    pool_written_until = greatest(pool_written_until, $8), owned = coalesce($9, owned)
WHERE pool = $1 AND node = $2 AND heartbeat = $3
RETURNING ` + postgres.HistorySQL("sluice.records")

const registerSQL = `
INSERT INTO sluice.enforcers (pool, node, space, heartbeat, seen_at, stopped, counters, retention, written_until, pool_written_until, owned)
VALUES ($1, $2, $3, 0, now(), false, 0, $4, 0, 0, '')
ON CONFLICT (pool, node) DO UPDATE SET space = $3, heartbeat = 0, retention = $4`

const spaceSQL = `
INSERT INTO sluice.spaces AS old (id, pool, seed, born, global_limits, written_at, expires_at) VALUES ($1, $2, $3, $4, $5, now(), $6)
ON CONFLICT (id) DO UPDATE SET born = $4, global_limits = $5, written_at = now(), expires_at = greatest(old.expires_at, $6)`

const enforcersSQL = `
SELECT pool, node, space, now() - seen_at, stopped, counters, written_until, pool_written_until
FROM sluice.enforcers WHERE seen_at > now() - interval '25 hours'`

// sendHeartbeat tells the other enforcers about this one, and acts on what they have said.
func (s *session) sendHeartbeat(ctx context.Context, stopped bool) error {
	seed := s.engine.Seed()
	b := &pgx.Batch{}
	r := &roster{}
	if seed.Value != s.seed {
		return errChanged
	}
	s.heartbeatAt = s.Now().Add(heartbeatInterval)
	if s.comparison == nil {
		s.writtenUntil = limit.Instant(s.wroteAt.Load())
	}
	if s.heartbeat == 0 {
		b.Queue(spacesSQL).Query(func(rows pgx.Rows) error { return s.noteEarlierSeed(rows, seed) })
		b.Queue(registerSQL, s.Pool, s.Node, s.own, s.Retention)
		b.Queue("SELECT pg_current_snapshot()::text").QueryRow(func(row pgx.Row) error { return row.Scan(&s.cursor) })
	}
	snapshot := s.engine.Snapshot()
	if snapshot != s.snapshot {
		s.versions = versionsOf(snapshot)
	}
	var owned []byte
	if s.owned != s.sentOwned {
		owned = s.owned[:]
		s.sentOwned = s.owned
	}
	last := s.heartbeat
	s.heartbeat = 1 + rand.Int64N(1<<62) //nolint:gosec // no secret
	b.Queue(heartbeatSQL, s.Pool, s.Node, last, s.heartbeat, stopped, s.Counters(), s.writtenUntil, s.poolWrittenUntil, owned).
		QueryRow(s.checkHistory)
	b.Queue(spaceSQL, s.own, s.Pool, s.seed[:], seed.Born, s.globalsColumn(), limit.Instant(s.expiresAt.Load()).Time())
	s.queueLimits(b, snapshot)
	r.queueReads(b, s.seed)
	if err := s.tender.Send(ctx, b); err != nil || stopped {
		return err
	}
	members := s.engine.Members()
	s.left = s.previousSpace(r)
	s.advance(r, &members)
	s.noteStrangers(r, &members)
	if s.engine.Records().Lacking() && s.hasFinalSeed(r) && s.poolHasCompared(r, &members) {
		s.Log.Info("the pool has its stored counts")
		s.engine.NoteStoredRecords(s.seed)
	}
	return s.chooseSeed(ctx, r, &members)
}

// checkHistory reads the result of heartbeatSQL. It ends the session if the database may lack any of its writes.
func (s *session) checkHistory(row pgx.Row) error {
	before := s.history
	err := row.Scan(&s.history)
	if errors.Is(err, pgx.ErrNoRows) || before != "" && s.history != before {
		return errRestored
	}
	return err
}

// queueReads fills the roster. A database without a shared seed gets this one.
func (r *roster) queueReads(b *pgx.Batch, seed [16]byte) {
	b.Queue(enforcersSQL).Query(func(rows pgx.Rows) (err error) {
		r.enforcers, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (e enforcer, _ error) {
			return e, row.Scan(&e.pool, &e.node, &e.space, &e.age, &e.stopped, &e.counters, &e.writtenUntil, &e.poolWrittenUntil)
		})
		return err
	})
	r.queueSeeds(b, seed)
}

// heartbeatsOf returns the fresh heartbeats of the other enforcers of the pool. It returns false if one is missing.
func (s *session) heartbeatsOf(r *roster, m *engine.Members) (all []enforcer, complete bool) {
	for _, p := range m.Peers {
		if p.Guest {
			continue
		}
		i := slices.IndexFunc(r.enforcers, func(e enforcer) bool { return e.space == s.own && e.node == string(p.Name) && e.age < freshTime })
		if i < 0 {
			return nil, false
		}
		all = append(all, r.enforcers[i])
	}
	return all, !m.Minority
}

// poolHasCompared reports whether all enforcers that answer have compared the keys that they own now.
func (s *session) poolHasCompared(r *roster, m *engine.Members) bool {
	answering := *m
	answering.Peers = slices.DeleteFunc(slices.Clone(m.Peers), func(p pool.Member) bool { return !p.Reachable })
	others, complete := s.heartbeatsOf(r, &answering)
	since := s.engine.PoolSince()
	return complete && s.writtenUntil > since && !slices.ContainsFunc(others, func(e enforcer) bool { return e.writtenUntil <= since })
}

// advance tells the engine until when all pools have written their rows.
func (s *session) advance(r *roster, m *engine.Members) {
	if others, complete := s.heartbeatsOf(r, m); complete {
		until := s.writtenUntil
		for _, e := range others {
			until = min(until, e.writtenUntil)
		}
		s.poolWrittenUntil = max(s.poolWrittenUntil, until)
	}
	pools := r.sharing(s.seed)
	written := s.Now()
	for _, until := range pools {
		written = min(written, until)
	}
	global := s.others.advance(s.Now(), limit.Instant(s.polledAt.Load()), written)
	s.setStored(func(st *record.Stored) {
		s.status.OtherVersions = s.otherVersions(r, pools)
		st.Shared = len(pools) > 1
		s.status.Pools = nil
		if len(s.globals) > 0 {
			s.status.Pools = slices.Sorted(maps.Keys(pools))
		}
		if s.poolWrittenUntil != 0 {
			st.Pool = s.poolWrittenUntil
			st.Global = global
		}
	})
}

// progress is the time before which the pool has all rows of the other pools.
type progress struct {
	until        limit.Instant
	next, nextAt limit.Instant // the value in their heartbeats, and when it was read
}

// advance takes the time until which the other pools have written their rows. It applies only after a later poll,
// and after the owners have passed the rows on: a pool that was cut off writes hours of them at once.
func (p *progress) advance(now, polledAt, written limit.Instant) limit.Instant {
	if polledAt.Sub(p.nextAt) > limit.Span(freshTime) {
		p.until = p.next
		p.next = written
		p.nextAt = now
	}
	p.until, p.next = min(p.until, written), min(p.next, written)
	return p.until
}

// sharing returns the pools with Global limits under a seed, and until when each has written its rows. It omits
// pools whose last enforcers have stopped in order.
func (r *roster) sharing(seed [16]byte) map[string]limit.Instant {
	pools := map[string]limit.Instant{}
	for _, sp := range r.spaces {
		if sp.seed.Value != seed || len(sp.globals) == 0 || r.latestOf(sp.pool).seed.Value != seed {
			continue
		}
		until := limit.Instant(0)
		runs := false
		for _, e := range r.enforcers {
			if e.space == sp.id {
				until = max(until, e.poolWrittenUntil)
				runs = runs || !e.stopped && e.age < sp.age+freshTime
			}
		}
		if runs {
			pools[sp.pool] = until
		}
	}
	return pools
}

// noteStrangers reports enforcers that use the name of the pool, but do not belong to it.
func (s *session) noteStrangers(r *roster, m *engine.Members) {
	var strangers []string
	for _, e := range r.enforcers {
		isMember := e.node == s.Node
		for _, p := range m.Peers {
			isMember = isMember || e.node == string(p.Name)
		}
		if e.pool == s.Pool && e.age < freshTime && !e.stopped && !isMember {
			strangers = append(strangers, e.node)
		}
	}
	now := s.Now()
	conflict := ""
	if len(strangers) == 0 || s.strangersSince == 0 {
		s.strangersSince = now
	}
	if now.Sub(s.strangersSince) >= strangerTime {
		slices.Sort(strangers)
		conflict = fmt.Sprintf("enforcers outside this pool (%s) also use the pool name %q in the database, so their counts get mixed: give each pool its own name",
			strings.Join(strangers[:min(3, len(strangers))], ", "), s.Pool)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if conflict != "" && s.conflict == "" {
		s.Log.Warn(conflict)
	}
	s.conflict = conflict
}
