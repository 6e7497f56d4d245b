package wait

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// JudgeShadows refuses a request at each token bucket in mode Shadow that would not have served it in time. Such a bucket
// is larger than its policy says, and the tokens beyond the burst stand for the queue. It reports whether there is such a
// bucket: then gather the matches again, with s.Refusals.
func (q *Queues) JudgeShadows(now limit.Instant, s *backend.Scratch) (found bool) {
	for i, r := range s.Counters {
		m := &s.Matched[i]
		if !r.Kind.CountsTokens() || m.Cost <= 0 || s.MeterOf(m) == nil || s.MeterOf(m).Shadow == nil {
			continue
		}
		if !found {
			q.Backends.PeekRates(now, s)
			found = true
		}
		shadow, mayWait := s.MeterOf(m).Shadow, limit.Span(0)
		if s.Turn != nil {
			mayWait = min(s.Turn.MaxWait, shadow.UpTo)
		}
		switch wait := r.Reading.ResetAfter - shadow.Params.Period(); {
		case m.Cost > shadow.Params.Burst():
			s.Refuse(i, limit.Forever)
		case r.Admits && wait > mayWait:
			s.Refuse(i, wait)
		}
	}
	return found
}
