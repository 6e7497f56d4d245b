package engine

import (
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// judgeShadows refuses a request at each token bucket in mode Shadow that would not have served it in time. Such a bucket
// is larger than its policy says, and the tokens beyond the burst stand for the queue. It reports whether there is such a
// bucket: then gather the matches again, with s.refusals.
func (q *queues) judgeShadows(now limit.Instant, s *scratch) (found bool) {
	for i, r := range s.counters {
		m := &s.matched[i]
		if !r.kind.CountsTokens() || m.Cost <= 0 || s.meterOf(m) == nil || s.meterOf(m).Shadow == nil {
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
