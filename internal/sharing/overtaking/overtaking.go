// Package overtaking keeps a request from being denied because a later one has overtaken it.
//
// A request reads the clock before it gets the lock of its counter. If a later request takes from a full bucket in between, the
// bucket seems to lack a moment of refill at the earlier time. A client that sends exactly its burst would lose the last token.
package overtaking

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// maxLead is the longest time by which a request is overtaken. A larger difference comes from a caller that makes up its times,
// such as a test, and says nothing about other counters.
const maxLead = limit.Second

// Latest has the latest time at which any counter behind one lock was charged. That lock guards it too. The zero value is ready.
type Latest struct{ at limit.Instant }

// Note records the time of a charge.
func (l *Latest) Note(now limit.Instant) { l.at = max(l.at, now) }

// TimeFor returns the time at which to decide a request that has read the clock at now. That time has already come, so no
// client gains a token.
func (l *Latest) TimeFor(p *decide.Params, now limit.Instant) limit.Instant {
	isOvertaken := l.at > now && l.at.Sub(now) <= maxLead
	if isOvertaken && p.Algorithm() == decide.Bucket {
		return l.at
	}
	return now
}
