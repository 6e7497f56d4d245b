package checkpoint

import (
	"cmp"
	"context"
	"errors"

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

	// An enforcer without copies stays unready while it cannot read the Secrets. If it serves instead, the stored usage is lost.
	// It waits for unreadableTime, or for forbiddenTime if it lacks the permission, which seldom passes by itself.
	unreadableTime, forbiddenTime = 2 * limit.Minute, 10 * limit.Second

	// deliveryTime bounds the wait until the other keepers have the restored records.
	deliveryTime = 20 * limit.Second

	// retryTime is the pause after the API server has failed.
	retryTime = 2 * limit.Second

	// pieceSize is how many bytes of records are merged at once. The engine handles no frame meanwhile.
	pieceSize = 16 << 10
)

// start is the progress of an enforcer that does not take calls yet.
type start struct {
	joinedAt, retryAt limit.Instant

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
	}
	waited := now.Sub(p.joinedAt)
	if now < p.retryAt || !reachesMost(m) && waited < aloneTime {
		return
	}
	all, err := s.readAll(ctx)
	copies := s.readCopies() // they may have newer usage, but only the Secrets have each confirmed restore
	seed := cmp.Or(latestSeed(all), latestSeed(copies))
	if err != nil {
		givesUp := waited > unreadableTime || apierrors.IsForbidden(err) && waited > forbiddenTime
		if seed == (backup.Seed{}) && !givesUp {
			p.retryAt = s.Now().Add(retryTime)
			return
		}
		s.Log.Warn("starting without the Secrets; quotas and bans continue from the copies in the journal, if it has any")
		s.crashes.restoreSoon(now)
	}
	if seed != (backup.Seed{}) {
		s.Engine.ResumeSeed(s.Now(), match.Seed(seed))
	}
	s.update(func(st *status) { st.restored = seed })
	p.undelivered = s.merge(append(all, copies...))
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

// restoreAgain merges the Secrets into a running pool if it may lack some of their records.
func (s *Store) restoreAgain(ctx context.Context) {
	began := s.Now()
	if !s.crashes.isDue(began) {
		return
	}
	all, err := s.readAll(ctx)
	if err != nil {
		s.crashes.pause(s.Now(), retryTime)
		return
	}
	s.merge(all)
	s.crashes.restored(began, s.Now())
}

// readAll returns the content of all Secrets. A missing one is empty.
func (s *Store) readAll(ctx context.Context) ([]content, error) {
	all := make([]content, secretCount)
	for number := range all {
		_, c, err := s.read(ctx, number)
		if err != nil && !apierrors.IsNotFound(err) {
			if s.current().unread == "" && ctx.Err() == nil {
				s.Log.Warn("cannot read the Secrets with the saved usage; trying again", "error", err)
			}
			s.update(func(st *status) { st.unread = err.Error() })
			return nil, err
		}
		all[number] = c
	}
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

// merge gives the engine the records that have its hash seed, and returns their keys.
func (s *Store) merge(all []content) (keys []limit.Key) {
	changed := 0
	for number, c := range all {
		var merged error
		size := 0
		rest := c.rows
		before := len(keys)
		err := record.Split(c.rows, func(key limit.Key, group []byte) {
			keys = append(keys, key)
			size += len(group)
			if merged == nil && (size >= pieceSize || size == len(rest)) {
				var n int
				n, merged = s.Engine.RestoreRecords(s.Now(), match.Seed(c.seed), rest[:size])
				changed += n
				rest = rest[size:]
				size = 0
			}
		})
		if errors.Is(merged, engine.ErrOtherSeed) {
			keys = keys[:before]
		} else if err = errors.Join(err, merged); err != nil {
			s.Log.Warn("cannot restore all usage of a Secret", "secret", s.name(number%secretCount), "error", err)
		}
	}
	if len(keys) > 0 {
		s.Log.Info("restored the saved usage", "records", changed)
	}
	return keys
}
