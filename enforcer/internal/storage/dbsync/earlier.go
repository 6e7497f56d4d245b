package dbsync

import (
	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
)

// A pool may find counts under its name, but with an older seed. It returns to them if it has started while the database was
// down, or if it is not established yet, like one that was removed and has just got its storage back. Otherwise the user chooses.

// Before the return, all enforcers should write what they have counted, so that the bills have it. These times bound that wait.
const (
	// returnTimeout applies if all enforcers have the database.
	returnTimeout = 5 * limit.Second

	// rolloutTimeout applies while a rollout may still have to replace enforcers without it.
	rolloutTimeout = 2 * limit.Minute
)

// previousSpace returns the last space with counts that the pool has used before this one, or the zero one.
func (s *session) previousSpace(r *roster) space {
	return r.find(func(sp space) bool { return sp.pool == s.Pool && sp.id != s.own && sp.hasCounts(s.Now()) })
}

// olderCounts returns previousSpace if that is older and has an older seed, and otherwise the zero one.
// An adopted seed is older than the one that it replaces, so a pool never undoes a return or a restore.
func (s *session) olderCounts(r *roster) space {
	last := s.previousSpace(r)
	if last.seed.Born >= s.engine.Seed().Born || last.existed < s.ownSpace(r).existed {
		return space{}
	}
	return last
}

// judgeEarlier returns what the pool does with olderCounts, and how long a return waits for the other enforcers.
func (s *session) judgeEarlier(r *roster) (state report.EarlierCounts, wait limit.Span) {
	isEstablished := s.engine.ProtectsSeed() || s.began.Sub(s.engine.Seed().Born) >= engine.EstablishTime
	switch {
	case s.olderCounts(r).pool == "":
		return "", 0
	case s.startedInOutage(r):
		return report.Restoring, returnTimeout
	case !isEstablished || s.Keep == counts.KeepEarlier:
		return report.Restoring, rolloutTimeout
	case s.Keep == counts.KeepCurrent:
		return "", 0
	}
	return report.Undecided, 0
}

// startedInOutage reports whether all enforcers have started while the database was down. That is not so if a peer has had the
// pool's counts, or if the database had the seed before this enforcer started.
func (s *session) startedInOutage(r *roster) bool {
	return s.startedWithout && s.engine.Records().Lacking() && s.ownSpace(r).existed <= s.Now().Sub(s.started).Duration()
}

func (s *session) ownSpace(r *roster) space {
	return r.find(func(sp space) bool { return sp.id == s.own })
}

// hasFinalSeed reports whether the pool is going to keep its seed. Another enforcer may know that it has started in an outage.
func (s *session) hasFinalSeed(r *roster) bool {
	if state, _ := s.judgeEarlier(r); state == report.Restoring {
		return false
	}
	return s.olderCounts(r).pool == "" || s.ownSpace(r).existed > 2*returnTimeout.Duration()
}

// noteEarlier reports the state. A return lasts until the pool has read the counts.
func (s *Syncer) noteEarlier(state report.EarlierCounts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state == report.Undecided && s.earlier != state {
		s.Log.Warn(counts.ChoiceIsDue)
	}
	if state != "" || !s.engine.Records().Lacking() {
		s.earlier = state
	}
}
