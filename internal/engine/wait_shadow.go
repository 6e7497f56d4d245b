package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
)

// judgeShadows simulates the queues of token buckets in mode Shadow, and adds a refusal for each one at which the request
// would have waited too long. Such a bucket has extra tokens beyond its burst, whose use stands for queued requests. The
// result is true if the request has any such bucket; the caller must then gather the matches again so that the refusals take
// effect.
func (q *queues) judgeShadows(now limit.Instant, s *scratch) (found bool) {
	for i, r := range s.counters {
		m := &s.matched[i]
		if m.Quota.Paused || !r.kind.CountsTokens() || m.Cost <= 0 || s.meterOf(m) == nil || s.meterOf(m).Shadow == nil {
			continue
		}
		if !found {
			q.backends.peekRates(now, s)
			found = true
		}
		shadow := s.meterOf(m).Shadow
		mayWait := limit.Span(0)
		if s.turn != nil {
			mayWait = min(s.turn.MaxWait, shadow.UpTo)
		}
		switch wait := r.reading.ResetAfter - shadow.Params.Period(); {
		case m.Cost > shadow.Params.Burst():
			s.refuse(i, limit.Forever)
		case r.admits && wait > mayWait:
			s.refuse(i, wait)
		}
	}
	return found
}
