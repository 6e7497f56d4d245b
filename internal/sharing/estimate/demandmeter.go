package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// demandMeter measures how many tokens per second clients request from one node.
//
// It has two averages. The slow one counts requests over the current and the previous period, so
// it is exact for a steady demand. The fast one follows a change within fastRateTime. While they
// agree, the slow one is the result. When they differ too much, the slow one restarts from the
// fast one. For example, the demand rises from 100 to 1000 per second: the meter follows after
// some 15 ms, because 100 per second explain at most 5 ± 9 tokens in 50 ms.
type demandMeter struct {
	previous, previousTime float64 // tokens of the previous period, and its length in seconds
	current                float64 // tokens of the current period
	began, last            limit.Instant
	fastRate               float64 // tokens per second at fastAt, averaged over fastRateTime
	fastAt                 limit.Instant
	price                  float32 // that of the Rule at the last request
	cost                   float32 // of recent requests, averaged over their tokens; 0 without such requests
}

// isActive reports whether there were recent requests.
func (d *demandMeter) isActive() bool { return d.cost > 0 }

// tokens is like Rule.tokens.
func (d *demandMeter) tokens(n float64) float64 { return n * float64(max(1, d.price)) }

// tokensOfRequests returns the tokens of n recent requests. A forecast needs enough requests, not
// enough tokens: two large costs in a row say nothing about the next second.
func (d *demandMeter) tokensOfRequests(n float64) float64 {
	return n * float64(max(1, d.price, d.cost))
}

// observe counts a request for n tokens.
func (d *demandMeter) observe(now limit.Instant, n float64) {
	d.fastRate = d.fastRateAt(now) + n/fastRateTime
	d.fastAt = now
	if !d.isActive() {
		// A rate is the number of requests after the first, divided by the time since the first.
		*d = demandMeter{began: now, last: now, current: max(0, n-d.tokens(1)), price: d.price, cost: float32(n), fastRate: d.fastRate, fastAt: now}
		return
	}
	d.current += n
	weight := n / (d.previous + d.current)
	d.cost = float32(weight*n + (1-weight)*float64(d.cost))
	d.last = now
	elapsed := since(d.began, now)
	measuredEnough := elapsed >= minPeriod && d.current >= d.tokens(minPeriodTokens)
	if measuredEnough || elapsed >= maxPeriod {
		d.startPeriod(now)
	}
}

func (d *demandMeter) startPeriod(now limit.Instant) {
	d.previous = d.current
	d.previousTime = since(d.began, now)
	d.current = 0
	d.began = now
}

func (d *demandMeter) fastRateAt(now limit.Instant) float64 {
	return d.fastRate * decay(since(d.fastAt, now), fastRateTime)
}

// rate returns the demand in tokens per second.
func (d *demandMeter) rate(now limit.Instant) float64 {
	if !d.isActive() {
		return 0
	}
	if since(d.began, now) > maxPeriod {
		d.startPeriod(now)
		if d.previous == 0 {
			d.cost = 0
			return 0
		}
	}
	measured := d.previousTime + since(d.began, now) // seconds
	rate := (d.previous + d.current) / max(minRateTime, measured)
	if fast := d.fastRateAt(now); d.hasChanged(rate, fast, measured) {
		rate = fast
		d.previous = 0
		d.previousTime = 0
		d.current = rate * fastRateTime
		d.began = now.Add(-limit.Span(fastRateTime * float64(limit.Second)))
	}
	switch pause := seconds(now.Sub(d.last) - lateRequestTime); {
	case pause > endedTime && d.hasEnded(pause*rate):
		d.cost = 0
		rate = 0
	case pause*rate > d.tokens(silentTokens):
		rate = d.tokens(silentTokens) / pause
	}
	return rate
}

// hasEnded reports whether a long pause is the end of the demand, and not a gap between two requests.
// Expected is the number of tokens that clients would have requested during the pause.
func (d *demandMeter) hasEnded(expected float64) bool {
	fell := d.previousTime == 0 && d.began > d.last // the slow average has restarted during the pause
	return fell || expected > d.tokens(endedTokens)
}

// hasChanged reports whether the fast average differs from the slow one by more than random
// arrivals explain. The fast one starts at 0, so it is too low at first.
func (d *demandMeter) hasChanged(slow, fast, measured float64) bool {
	deviation := fastRateSigmas * math.Sqrt(d.tokens(slow)/fastRateTime)
	change := fast - slow
	rose := change > deviation+d.tokens(fastRateTokens)/fastRateTime
	fell := -change > deviation && measured >= fastRateWarmUp*fastRateTime
	return rose || fell
}

// isUncertain reports whether too few requests were counted to predict anything.
func (d *demandMeter) isUncertain() bool { return d.previous+d.current < d.tokens(uncertainTokens) }

// isReliable reports whether the rate is based on a full period of requests.
func (d *demandMeter) isReliable() bool {
	return d.previous+d.current >= d.tokensOfRequests(minPeriodTokens)
}

// isSteady reports whether the rate has not changed for at least one period.
func (d *demandMeter) isSteady() bool { return d.previousTime > 0 }

// outlastsBurst reports whether requests have arrived at the present rate for at least burstTime.
func (d *demandMeter) outlastsBurst(now limit.Instant) bool {
	return d.rate(now) > 0 && (d.isSteady() || since(d.began, d.last) >= burstTime)
}
