package pool

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// describePause returns the warning of a pool whose published document is paused, and of its policies. It is "" otherwise.
func describePause(pool *v1alpha1.EnforcerPool, published *policy.Document) string {
	if !published.Paused {
		return ""
	}
	return fmt.Sprintf("EnforcerPool %s has spec.limitsPaused, so its limits only count, and only overrides with deny still deny: remove that field to resume", pool.Name)
}

// resumedAt returns Document.ResumedAt for the successor of a document, which may be nil.
func resumedAt(last, next *policy.Document, now time.Time) int64 {
	switch {
	case last == nil, next.Paused:
		return 0
	case last.Paused:
		return now.Unix()
	}
	return last.ResumedAt
}

// noteIncident adds these warnings to the results of the published policies, and to the facts of their pool.
func (s *poolScope) noteIncident(results map[types.NamespacedName]poolcache.PolicyResult, now time.Time) {
	published := s.memory.document()
	if published == nil {
		return
	}
	s.facts.pause = describePause(s.pool, published)
	ended := map[types.NamespacedName]string{}
	suspended := map[types.NamespacedName]string{}
	resumed := limit.InstantOf(time.Unix(published.ResumedAt, 0))
	for i := range published.Policies {
		p := &published.Policies[i]
		name := types.NamespacedName{Namespace: p.Namespace, Name: p.Name}
		overrides, nextEnd := p.EndedOverrides(limit.InstantOf(now))
		if len(overrides) > 0 {
			ended[name] = kube.Enumerate(overrides)
		}
		bans, nextBan := p.SuspendedBans(resumed, limit.InstantOf(now))
		if len(bans) > 0 {
			suspended[name] = kube.Enumerate(bans)
		}
		if next := min(nextEnd, nextBan); next != limit.Never {
			s.wakeIn(next.Time().Sub(now))
		}
	}
	for name, result := range results {
		result.Pause = s.facts.pause
		result.EndedOverrides = ended[name]
		result.SuspendedBans = suspended[name]
		results[name] = result
	}
}
