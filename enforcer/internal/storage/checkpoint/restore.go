package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// aloneTime is how long an enforcer that reaches at most half of the listed ones waits for them. If they are a running pool,
	// a restore resets their short limits once. Larger: a pool returns later while dead pods are still listed.
	aloneTime = 10 * limit.Second

	// An enforcer without copies stays unready while it cannot read the Secrets. If it serves instead, clients get too much until it can.
	// It waits until it has read none for unreadableTime, or for forbiddenTime if it lacks the permission, which seldom passes by itself.
	unreadableTime, forbiddenTime = 2 * limit.Minute, 10 * limit.Second

	// deliveryTime bounds the wait until the other keepers have the restored records.
	deliveryTime = 20 * limit.Second

	// retryTime is the pause after the API server has failed.
	retryTime = 2 * limit.Second

	// lossTime is how long an enforcer reports Secrets that were empty.
	lossTime = limit.Day

	// pieceSize is how many bytes of records are merged at once. The engine handles no frame meanwhile.
	pieceSize = 16 << 10
)

// start is the progress of an enforcer that does not take calls yet.
type start struct {
	joinedAt, retryAt limit.Instant
	readAt            limit.Instant // when it last got a Secret, or joined

	restoredAt  limit.Instant // 0 before the restore
	undelivered []limit.Key
	stamps      *record.Stamps
}

// begin takes the next step of the start.
func (s *Store) begin(ctx context.Context, m *engine.Members) {
	p := &s.start
	now := s.Now()
	own, all := s.Engine.AwaitedVolumes()
	switch {
	case s.current().loaded:
	case p.restoredAt != 0:
		p.undelivered = s.Engine.Records().Undelivered(p.undelivered, p.stamps)
		if len(p.undelivered) == 0 || now.Sub(p.restoredAt) > deliveryTime {
			s.finishLoading()
		}
		return
	case !own && m.Self.Owns: // it has joined a running pool
		s.finishLoading()
	default:
		s.restoreWhenJoined(ctx, m)
		return
	}
	s.update(func(st *status) { st.settled = !all })
}

func (s *Store) finishLoading() {
	s.start = start{}
	s.Engine.VolumeLoaded(s.Now())
	s.update(func(st *status) { st.loaded = true })
}

// restoreWhenJoined restores the Secrets and their copies, once the enforcer has looked for a running pool.
func (s *Store) restoreWhenJoined(ctx context.Context, m *engine.Members) {
	p := &s.start
	now := s.Now()
	if !m.Self.Owns {
		return
	}
	if p.joinedAt == 0 {
		p.joinedAt = now
		p.readAt = now
	}
	if now < p.retryAt || !reachesMost(m) && now.Sub(p.joinedAt) < aloneTime {
		return
	}
	known := len(s.fetched)
	all, err := s.readAll(ctx)
	if len(all) > known {
		p.readAt = now
	}
	copies := s.readCopies() // they may have newer usage, but only the Secrets have each confirmed restore
	stored, _ := mostUsedSeed(all)
	copied, _ := mostUsedSeed(copies)
	seed := cmp.Or(stored, copied)
	if err != nil {
		waited := now.Sub(p.readAt)
		givesUp := waited > unreadableTime || apierrors.IsForbidden(err) && waited > forbiddenTime
		if copied == (backup.Seed{}) && !givesUp {
			p.retryAt = s.Now().Add(retryTime)
			return
		}
		s.Log.Warn("starting without the Secrets; quotas and bans continue from the copies in the journal, if it has any")
		s.awaitRestore()
	} else {
		s.noteEmptySecrets(all, copies)
	}
	s.seen.noteAll(all)
	if savedAt := slices.MaxFunc(s.seen.savedAt[:], time.Time.Compare); !savedAt.IsZero() {
		s.Engine.Records().NoteGap(limit.InstantOf(savedAt), s.Now())
	}
	if seed != (backup.Seed{}) {
		s.Engine.ResumeSeed(s.Now(), match.Seed(seed))
	}
	s.update(func(st *status) { st.restored = seed })
	p.undelivered, _ = s.merge(slices.Concat(all, copies), allRecords)
	p.stamps = s.Engine.Records().Stamps()
	p.restoredAt = s.Now()
}

// reachesMost reports whether an enforcer reaches more than half of those that are expected.
func reachesMost(m *engine.Members) bool {
	expected := m.Expected
	for _, p := range m.Peers {
		if p.Guest {
			expected--
		}
	}
	return 2*(1+len(otherEnforcers(m))) > expected
}

// noteEmptySecrets reports the Secrets that have lost their file, unless the journal has a copy.
func (s *Store) noteEmptySecrets(all, copies []content) {
	var empty []string
	for number := range all {
		if all[number].isEmpty() && copies[number].isEmpty() {
			empty = append(empty, s.name(number))
		}
	}
	if len(empty) == 0 || !slices.ContainsFunc(all, func(c content) bool { return c.hasSiblings }) {
		return
	}
	text := fmt.Sprintf("the pool has started with %d of its %d Secrets empty or missing (%s), so the quotas and bans in them were reset: "+
		"if you have a backup, run kubectl sluice restore FILE --pool %s", len(empty), secretCount, strings.Join(empty, ", "), s.Pool)
	s.Log.Warn(text)
	s.update(func(st *status) {
		st.lost = text
		st.lostUntil = s.Now().Add(lossTime)
	})
}

// readAll returns the content of all Secrets. A missing one is empty. With an error, it returns the first ones, and its next call
// goes on after them.
func (s *Store) readAll(ctx context.Context) ([]content, error) {
	for number := len(s.fetched); number < secretCount; number++ {
		_, c, err := s.read(ctx, number)
		if err != nil && !apierrors.IsNotFound(err) {
			if s.current().unread == "" && ctx.Err() == nil {
				s.Log.Warn("cannot read the Secrets with the saved usage; trying again", "error", err)
			}
			s.update(func(st *status) { st.unread = err.Error() })
			return s.fetched, err
		}
		s.fetched = append(s.fetched, c)
	}
	all := s.fetched
	s.fetched = nil
	s.update(func(st *status) { st.unread = "" })
	return all, nil
}

func (s *Store) readCopies() []content {
	all := make([]content, secretCount)
	for number := range all {
		all[number] = s.readCopy(number)
	}
	return all
}

// merge gives the engine those records in scope that have its hash seed, and returns their keys, and how many have changed.
func (s *Store) merge(all []content, which scope) (keys []limit.Key, changed int) {
	for number, c := range all {
		var merged error
		var piece []byte
		flush := func() {
			if merged == nil && len(piece) > 0 {
				var n int
				n, merged = s.Engine.RestoreRecords(s.Now(), match.Seed(c.seed), piece)
				changed += n
			}
			piece = nil
		}
		before := len(keys)
		err := record.Split(c.rows, func(key limit.Key, group []byte) {
			if which == keptRecords && !s.Engine.Records().Keeps(key) {
				return
			}
			keys = append(keys, key)
			piece = append(piece, group...)
			if len(piece) >= pieceSize {
				flush()
			}
		})
		flush()
		if errors.Is(merged, engine.ErrOtherSeed) {
			keys = keys[:before]
		} else if err = errors.Join(err, merged); err != nil {
			s.Log.Warn("cannot restore all usage of a Secret", "secret", s.name(number%secretCount), "error", err)
		}
	}
	if changed > 0 {
		s.Log.Info("restored the saved usage", "records", changed)
	}
	return keys, changed
}
