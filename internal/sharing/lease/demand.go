package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
)

// demandMeter estimates the demand for one counter in tokens per second, admitted or denied. It
// measures one stretch of time after another and averages them. The zero value has measured
// nothing.
type demandMeter struct {
	since    limit.Instant // begin of the present stretch
	requests int           // in the present stretch
	tokens   limit.Amount  // requested in the present stretch
	average  float64       // of earlier stretches, in tokens per second
}

// count adds a request and its cost to the current measurement of demand.
func (m *demandMeter) count(now limit.Instant, cost limit.Amount) {
	m.roll(now)
	m.requests++
	m.tokens = m.tokens.Add(cost)
}

// roll folds the current measurement into the average and starts the next one, once it has enough time or requests. After a
// long pause it discards the average, which no longer describes the client.
func (m *demandMeter) roll(now limit.Instant) {
	passed := now.Sub(m.since)
	switch {
	case m.since == 0 || passed < 0 || passed > 2*maxStretch:
		*m = demandMeter{since: now}
	case passed >= maxStretch, passed >= minStretch && m.requests >= stretchRequests:
		rate := float64(m.tokens) / float64(passed) * float64(limit.Second)
		weight := min(1, float64(passed)/float64(averagingTime))
		*m = demandMeter{since: now, average: m.average + (rate-m.average)*weight}
	}
}

// rate returns the estimated demand in tokens per second. While there is no average yet, it uses the unfinished measurement,
// but returns 0 until that has enough requests to be meaningful.
func (m *demandMeter) rate(now limit.Instant) float64 {
	m.roll(now)
	if m.average == 0 && m.requests >= stretchRequests {
		return float64(m.tokens) / float64(max(now.Sub(m.since), minFirstStretch)) * float64(limit.Second)
	}
	return m.average
}
