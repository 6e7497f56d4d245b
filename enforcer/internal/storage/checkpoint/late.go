package checkpoint

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// This file merges the Secrets into a running pool. They may have become readable only after its start, or a backup tool may have
// written them. With the pool's hash seed, their records merge. With another one, they win unless the pool protects its own.
// Their size plays no part, because the tool may have written only the first one so far.

const (
	// restoreShare bounds the time that a running enforcer spends on merges, to one in so many parts. The peers of an overloaded
	// pool may seem to crash again and again.
	restoreShare = 20

	// restoreTime is how long a backup tool may take to write all Secrets. The pool then merges them once more.
	restoreTime = 10 * limit.Second
)

var errStoredFirst = errors.New("the Secrets have usage under another hash seed, to which the pool may be about to return: try again in some seconds")

// scope says which records of the Secrets an enforcer merges.
type scope uint8

const (
	noRecords   scope = iota
	keptRecords       // of which it is a keeper; enough if all running enforcers merge
	allRecords
)

// merges is the merge that a running enforcer owes its pool.
type merges struct {
	owed      scope
	notBefore limit.Instant

	isRestore bool // the Secrets have usage that the pool has never had
}

// owe schedules a merge. It reads all Secrets anew.
func (s *Store) owe(which scope) {
	if which != noRecords {
		s.merges.owed = max(s.merges.owed, which)
		s.fetched = nil
	}
}

// seen is what an enforcer has last found.
type seen struct {
	seed    gossip.Seed            // of the engine
	savedAt [secretCount]time.Time // of the file in each Secret that it has merged, written, or judged as outdated
}

func (s *seen) noteAll(all []content) {
	for number := range all {
		s.savedAt[number] = all[number].savedAt
	}
}

// inSeconds returns a time as a file keeps it.
func inSeconds(t limit.Instant) time.Time { return t.Time().Truncate(time.Second) }

// protectAdoptedSeed keeps the pool from returning to the Secrets of the seed that it has just given up.
func (s *Store) protectAdoptedSeed() {
	seed := s.Engine.Seed()
	if seed.AdoptedAfter(s.seen.seed) {
		s.Engine.ConfirmSeed(s.Now())
	}
	s.seen.seed = seed
}

// examine looks at a Secret that is about to be saved, and schedules a merge if the pool has not written it. It returns an error
// if the Secret has to stay as it is until then.
func (s *Store) examine(number int, stored *content) error {
	seed := s.Engine.Seed()
	known := s.seen.savedAt[number]
	switch {
	case stored.isEmpty() || stored.savedAt.Equal(known):
		return nil
	case stored.seed != seed.Value && !s.Engine.ProtectsSeed():
		s.awaitRestore()
		return errStoredFirst
	case known.IsZero():
		known = inSeconds(seed.Born)
	}
	if stored.seed == seed.Value && stored.savedAt.Before(known) {
		s.awaitRestore()
	}
	s.seen.savedAt[number] = stored.savedAt
	return nil
}

// awaitRestore schedules a merge for the moment when a backup tool has probably written the other Secrets too.
func (s *Store) awaitRestore() {
	if m := &s.merges; !m.isRestore {
		m.isRestore = true
		m.notBefore = max(m.notBefore, s.Now().Add(retryTime))
		s.owe(allRecords)
	}
}

// mayBeRestoredSoon reports whether the pool is new and has no usage, as in a cluster that is being rebuilt.
func (s *Store) mayBeRestoredSoon() bool {
	return s.Engine.Records().Len() == 0 && s.Now().Sub(s.Engine.Seed().Born) < engine.EstablishTime
}

// restoreAgain does the merge that is owed, if it is due.
func (s *Store) restoreAgain(ctx context.Context) {
	m := &s.merges
	began := s.Now()
	if m.owed == noRecords || began < m.notBefore {
		return
	}
	all, err := s.readAll(ctx)
	own := s.Engine.Seed().Value
	seed, size := mostUsedSeed(slices.DeleteFunc(slices.Clone(all), func(c content) bool { return c.seed == own }))
	returns := size > 0 && !s.Engine.ProtectsSeed()
	if err != nil || returns && s.Engine.Minority() {
		m.notBefore = s.Now().Add(retryTime)
		return
	}
	done := *m
	*m = merges{}
	if returns {
		s.returnTo(seed)
		done.owed = allRecords
	}
	s.seen.noteAll(all)
	if _, changed := s.merge(all, done.owed); changed > 0 && done.isRestore {
		s.Engine.NoteRestore(s.Now())
	}
	m.notBefore = s.Now().Add(max(retryTime, restoreShare*s.Now().Sub(began)))
	if returns {
		s.owe(allRecords)
		m.notBefore = max(m.notBefore, s.Now().Add(restoreTime))
	}
}

func (s *Store) returnTo(seed backup.Seed) {
	s.Log.Warn("the pool has run without the usage in its Secrets, and returns to it; the usage in between no longer counts")
	s.Engine.AdoptSeed(s.Now(), match.Seed(seed))
	s.protectAdoptedSeed()
}
