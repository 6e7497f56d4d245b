// Package tablesync keeps the tables of spec.table in memory, as PostgreSQL has them. No request waits for it.
//
// The poll loop asks which tables have been written, and applies small changes itself. It leaves whole tables to the load
// loop, which has its own connection, so that a large table delays no change of another one. Either loop reads a table
// with one statement and then swaps it in, so requests see all changes of a transaction or none.
//
// After any failure, the last good rows stay in force.
package tablesync

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// pollInterval is the time between two polls. Larger: changes act later. Smaller: more queries.
	pollInterval = 250 * time.Millisecond

	// minPause and maxPause bound the time between a failure and the next attempt.
	minPause, maxPause = time.Second, 5 * time.Minute

	// budgetPause is the pause after a table has exceeded its budget, in multiples of the time that reading it took. So a
	// table that is too large and keeps changing occupies a connection for at most a tenth of the time.
	budgetPause = 10
)

// Options configure a Syncer. The functions must be safe for concurrent use.
type Options struct {
	Source postgres.Source
	Tables *table.Set // gets the rows

	Pool string // its name in the database

	// Wanted returns the tables that the policies name, and what they read of each. It is called several times a second.
	Wanted func() map[table.Name]table.Reads

	// Changing is called just before new rows replace old ones.
	Changing func(name table.Name, old, next *table.Table)

	// MaxBytes returns the memory for all tables of a namespace. During an update, old and new rows exist side by side.
	MaxBytes func(namespace string) int64

	Now func() limit.Instant
	Log *slog.Logger
}

// Status describes a wanted table.
type Status struct {
	Name   table.Name
	Tried  bool // the first attempt to load it has ended, in success or not
	Loaded bool // it has rows in force, which may be stale or none; otherwise it is missing
	Rows   int
	Bytes  int64

	WrittenAt time.Time // of the last write, by the database's clock; zero if none is known
	PolledAt  time.Time // when the rows in force were last known to be current; zero unless Loaded

	Problem    string // why the rows are missing or stale; "" if the last attempt succeeded, or before the first one
	OverBudget bool   // the Problem is that the table does not fit into MaxBytes
}

// Syncer syncs the tables of one enforcer. Errors are logged and reported, not returned.
type Syncer struct {
	Options
	poller, loader postgres.Connection
	wake           chan struct{} // tells the load loop that a table waits

	// These belong to the poll loop.
	announced   []announcement
	announcedAt time.Time

	mu      sync.Mutex
	entries map[table.Name]*entry
}

// entry is the state of a wanted table. Syncer.mu guards it.
type entry struct {
	Status
	rows *table.Table // in force; nil while the table is missing
	at   position     // of rows

	queuedAt time.Time // since when it belongs to the load loop; zero if it belongs to the poll loop
	retryAt  time.Time

	reads   table.Reads
	lacking []string // the columns of the last warning

	// The last version that did not fit, and the bytes that it could have had.
	refused     version
	refusedRoom int64
}

// New returns a Syncer. It connects only in Run, and only while a table is wanted.
func New(o Options) *Syncer {
	return &Syncer{
		Options: o, poller: postgres.Connection{Source: o.Source}, loader: postgres.Connection{Source: o.Source},
		wake: make(chan struct{}, 1), entries: map[table.Name]*entry{},
	}
}

// Run syncs until ctx ends. The rows stay in force afterwards.
func (s *Syncer) Run(ctx context.Context) {
	var loads sync.WaitGroup
	defer loads.Wait()
	loads.Go(panics.Func(func() { s.loadQueued(ctx) }))
	defer s.poller.Close()
	for ctx.Err() == nil {
		delay := pollInterval
		if names := s.followWanted(); len(names) == 0 {
			s.poller.Close()
		} else if err := s.poll(ctx, names); err != nil && ctx.Err() == nil {
			s.poller.Close()
			s.failAll(err)
			delay = minPause
		}
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		}
	}
}

// Status describes the tables that are wanted now, ordered by name. That includes those which Run has not noticed yet.
func (s *Syncer) Status() []Status {
	names := sortedNames(s.Wanted())
	all := make([]Status, len(names))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, name := range names {
		all[i].Name = name
		if s.entries[name] != nil {
			all[i] = s.entries[name].Status
		}
	}
	return all
}

func (s *Syncer) now() time.Time { return s.Now().Time() }

func sortedNames(tables map[table.Name]table.Reads) []table.Name {
	return slices.SortedFunc(maps.Keys(tables), table.Name.Compare)
}

// Adopt puts rows from another enforcer in force, unless the table has some or they do not fit. The next poll that succeeds
// replaces them. The times are as in Status.
func (s *Syncer) Adopt(name table.Name, rows *table.Table, writtenAt, polledAt time.Time) (adopted bool) {
	budget := s.MaxBytes(name.Namespace)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[name]
	if e == nil || e.Loaded || rows.Bytes() > s.roomLocked(e, budget) {
		return false
	}
	s.storeLocked(e, rows, position{})
	e.WrittenAt = writtenAt
	e.PolledAt = polledAt
	return true
}

// storeLocked puts rows in force.
func (s *Syncer) storeLocked(e *entry, rows *table.Table, at position) {
	s.Tables.Of(e.Name).Store(rows)
	e.rows = rows
	e.at = at
	e.Loaded = true
	e.Rows = rows.Len()
	e.Bytes = rows.Bytes()
}

// followWanted gives each wanted table an entry, and drops the rows of all others. It returns the sorted names.
func (s *Syncer) followWanted() []table.Name {
	wanted := s.Wanted()
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.entries {
		if _, ok := wanted[name]; !ok {
			delete(s.entries, name)
			s.Tables.Of(name).Store(nil)
		}
	}
	for name, reads := range wanted {
		if s.entries[name] == nil {
			s.entries[name] = &entry{Status: Status{Name: name}}
		}
		s.entries[name].reads = reads
	}
	return sortedNames(wanted)
}

// roomLocked returns the bytes that the other tables of its namespace leave for a table.
func (s *Syncer) roomLocked(e *entry, budget int64) int64 {
	for _, other := range s.entries {
		if other != e && other.Name.Namespace == e.Name.Namespace {
			budget -= other.Bytes
		}
	}
	return budget
}

// failAll notes that the database is out of reach.
func (s *Syncer) failAll(err error) {
	problem := postgres.Describe(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if !e.OverBudget { // that problem outlasts the outage
			s.noteLocked(e, problem)
		}
	}
}

// noteLocked ends an attempt with a problem, or with "". It logs each change once.
func (s *Syncer) noteLocked(e *entry, problem string) {
	switch {
	case problem == e.Problem:
	case problem == "":
		s.Log.Info("a table is up to date again", "table", e.Name.String())
	case e.Loaded:
		s.Log.Warn("cannot update a table; its last rows stay in force", "table", e.Name.String(), "error", problem)
	default:
		s.Log.Warn("cannot load a table", "table", e.Name.String(), "error", problem)
	}
	e.Tried = true
	e.Problem = problem
	e.OverBudget = false
}

// refuseLocked notes that a version of a table does not fit.
func (s *Syncer) refuseLocked(e *entry, v version, budget int64, took time.Duration) {
	s.noteLocked(e, fmt.Sprintf("the tables of the namespace %s need more than their %d bytes: delete rows or columns, or raise maxSize in the pool's spec.tables",
		e.Name.Namespace, budget))
	e.OverBudget = true
	e.refused = v
	e.refusedRoom = s.roomLocked(e, budget)
	s.pauseLocked(e, budgetPause*took)
}

func (s *Syncer) pauseLocked(e *entry, pause time.Duration) {
	e.retryAt = s.now().Add(min(max(pause, minPause), maxPause))
}
