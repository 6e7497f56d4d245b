package dbsync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// syncInterval is the time between two writes, and between two polls. Larger: a crash loses more, and pools admit
	// more above a Global limit. Smaller: more rows.
	syncInterval = 250 * time.Millisecond

	heartbeatInterval = limit.Second

	// timeout bounds the last writes of an enforcer that stops.
	timeout = postgres.CallTimeout

	// retryDelay is the time between two sessions.
	retryDelay = 500 * time.Millisecond

	// loadTimeout bounds Open and Load, during which the enforcer answers no probe. It must be below the
	// startup probe of package workload. The first comparison reads the rest.
	loadTimeout = 2 * limit.Minute

	// readyTimeout is how long a starting enforcer waits for each step of its first comparison.
	readyTimeout = 5 * limit.Second

	// lossTime is how long a reset of the counts is reported. It is long enough for an alert.
	lossTime = limit.Hour
)

// WithoutCounts tells operators what happens while the pool lacks its stored counts.
const WithoutCounts = "until the pool has read its stored counts, onUnreachable decides Exact quotas, and other limits count from zero"

// Options configure a Syncer.
type Options struct {
	Source      postgres.Source
	Pool, Node  string
	Retention   time.Duration
	ResetToJoin bool
	Keep        counts.Choice
	MaxRecords  int // that Load reads

	Now func() limit.Instant
	Log *slog.Logger

	// Counters returns how many counts of long limits the enforcer has beside its records.
	Counters func() int
}

// Syncer syncs the records of one enforcer. An enforcer also works without its database, so errors are logged and
// reported, not returned. Create one with Open, and then call Load and Run.
type Syncer struct {
	Options
	engine  engine.Storage
	started limit.Instant

	outdated chan struct{} // wakes migrate

	// The rest belongs to Run, and to the loops of its session.
	writer, poller, tender postgres.Connection
	found                  space // the space of the pool, as Open has found it
	startedWithout         bool  // Open did not reach the database

	mu         sync.Mutex
	stored     record.Stored
	advancedAt limit.Instant // when a comparison last advanced
	syncedAt   limit.Instant
	status     report.Database // without SyncAge and Unwritten
	conflict   string          // another pool has the same name
	loss       loss
	earlier    report.EarlierCounts
}

// loss describes counts that no longer apply, because the pool has left their hash seed.
type loss struct {
	seed  [16]byte
	text  string
	until limit.Instant
}

// Open looks up the hash seed of the pool. It waits for the database for a few seconds.
func Open(ctx context.Context, o Options) *Syncer {
	s := &Syncer{Options: o, started: o.Now(), outdated: make(chan struct{}, 1)}
	s.syncedAt = s.started
	s.stored = record.Stored{Name: o.Pool, Behind: true}
	s.writer = postgres.Connection{Source: o.Source}
	s.tender = postgres.Connection{Source: o.Source}
	s.poller = postgres.Connection{Source: o.Source}
	if err := s.findSeed(ctx); err != nil {
		s.startedWithout = true
		s.fail(err)
	} else if err := s.checkSchema(ctx); err != nil { // the first session may be much later
		s.fail(err)
	}
	return s
}

// Seed returns the hash seed that the enforcer should propose to its pool. It is zero if the database did not answer.
func (s *Syncer) Seed() gossip.Seed { return s.found.seed }

// Load gives the stored records to an engine that has neither policies nor a view yet.
func (s *Syncer) Load(ctx context.Context, e engine.Storage) {
	s.engine = e
	s.setStored(func(*record.Stored) {})
	e.Records().SetLacking(true)
	if s.startedWithout || e.Seed().Value != s.found.seed.Value {
		return
	}
	if err := s.load(ctx); err != nil {
		s.fail(err)
	}
}

// load reads the records of the whole pool, because the enforcer may own any key once it has joined. If it has to stop early, the
// engine lacks records until the first comparisons.
func (s *Syncer) load(ctx context.Context) error {
	records := s.engine.Records()
	began := s.Now()
	f := newFilter(s.Pool, s.found.seed.Value, s.found.globals)
	loggedAt := began
	var after limit.Key
	for after != lastKey && records.Len() < s.MaxRecords && s.Now().Sub(s.started) < loadTimeout && ctx.Err() == nil {
		p, err := s.readPage(ctx, f, after, nil)
		if err != nil {
			return err
		}
		if err := records.Load(s.Now(), p.data); err != nil {
			return err
		}
		after = p.last
		if s.Now().Sub(loggedAt) > 5*limit.Second {
			loggedAt = s.Now()
			s.Log.Info("reading the usage records from the database", "records", records.Len())
		}
	}
	if after == lastKey {
		s.engine.NoteStoredRecords(s.found.seed.Value)
	}
	s.Log.Info("read the usage records from the database", "records", records.Len(), "took", time.Duration(s.Now().Sub(began)).Round(time.Millisecond))
	return nil
}

// Run syncs until ctx ends. It then writes the last changes, and closes the connections.
func (s *Syncer) Run(ctx context.Context) {
	defer s.Close()
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(panics.Func(func() { s.cleanUp(ctx) }))
	background.Go(panics.Func(func() { s.migrate(ctx) }))
	tried := false
	for ctx.Err() == nil {
		delay := syncInterval / 10
		if s.canSync() {
			tried = true
			switch err := newSession(s).run(ctx); {
			case err == nil:
				return
			case !errors.Is(err, errChanged) && !errors.Is(err, context.Canceled):
				delay = retryDelay
				s.fail(err)
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		}
	}
	if tried {
		s.tryOnceMore(ctx)
	}
}

// canSync reports whether the enforcer has the policies and the seed of its pool.
func (s *Syncer) canSync() bool { return s.engine.Snapshot() != nil && s.engine.Joined() }

const incompleteStop = "the enforcer stops before the database has its newest counts"

// tryOnceMore writes the records of an enforcer that stops between two sessions.
func (s *Syncer) tryOnceMore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	last := newSession(s)
	err := last.begin(ctx)
	if err == nil {
		err = last.finish(ctx)
	}
	if err != nil {
		s.Log.Warn(incompleteStop, "error", postgres.Describe(err))
	}
}

// Close closes the connections of a Syncer that is not running.
func (s *Syncer) Close() {
	for _, c := range []*postgres.Connection{&s.writer, &s.poller, &s.tender} {
		c.Close()
	}
}

// fail ends a session, and logs each new reason once.
func (s *Syncer) fail(err error) {
	s.Close()
	problem := postgres.Describe(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	if problem != s.status.Problem {
		s.Log.Warn("cannot sync with the database; the enforcer goes on counting in memory", "error", problem)
	}
	s.status.Problem = problem
}

// setStored changes what the engine knows about the database.
func (s *Syncer) setStored(change func(*record.Stored)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.stored)
	stored := s.stored
	s.engine.Records().SetStored(&stored)
}

// noteSync says that the enforcer has written and read all changes before an instant.
func (s *Syncer) noteSync(at limit.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.Problem != "" {
		s.Log.Info("the enforcer syncs with the database again")
	}
	s.syncedAt = at
	s.status.Problem = ""
}

func (s *Syncer) noteAdvance() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advancedAt = s.Now()
}

// Ready reports whether a starting enforcer has its records, or has waited long enough for them.
func (s *Syncer) Ready() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.Now()
	if s.advancedAt == 0 {
		s.advancedAt = now
	}
	hasRecords := s.syncedAt != s.started && !s.engine.Records().Lacking()
	return hasRecords || s.status.Problem != "" || now.Sub(s.advancedAt) > readyTimeout
}

// Describe adds the state of the database to a report.
func (s *Syncer) Describe(r *report.Storage) {
	unwritten := s.engine.Records().Unwritten()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.Now()
	status := s.status
	status.SyncAge = time.Duration(now.Sub(s.syncedAt)).Seconds()
	status.Unwritten = unwritten
	status.NeverSynced = s.syncedAt == s.started && status.Problem != ""
	if s.syncedAt == s.started && status.Problem == "" {
		status.Problem = "the first sync has not finished"
	}
	status.LacksCounts = s.engine.Records().Lacking()
	if status.LacksCounts && status.Problem != "" {
		status.Problem += "; " + WithoutCounts
	}
	r.Database = &status
	r.EarlierCounts = cmp.Or(s.earlier, r.EarlierCounts)
	switch {
	case r.Problem != "":
	case s.conflict != "":
		r.Problem = s.conflict
	case now < s.loss.until:
		r.Problem = s.loss.text
		r.Lost = true
	}
}
