package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Due reports whether the owner needs a report of a settled counter. It does if its prediction
// for this node is wrong by more than a margin, or if the node has used up its leeway.
func (c *Counter) Due(now limit.Instant) bool {
	e := c.Estimate
	r := c.Rule
	if r.Alone() {
		return false
	}
	e.decayUnreported(r, now)
	due := e.mustReport
	if !due && e.isSilent(now) {
		if !c.exceedsLeeway(now) {
			return false
		}
		due = true
	}
	v := c.view(now)
	if due {
		e.reportingUntil = max(e.reportingUntil, now.Add(v.reportingTime()))
		return true
	}
	if v.canEndForecast() {
		e.endsForecast = true
		return true
	}
	if !v.predicts() {
		return v.isForecastWrong() || v.hasObsoleteForecast()
	}
	return v.isForecastWrong() || v.isDemandWrong() || v.isHeartbeatDue() || v.mayHaveDrifted() || v.lacksForecast()
}

// lacksForecast reports whether a demand has outlasted a burst, and the node should send its first forecast before it falls silent.
func (v *view) lacksForecast() bool {
	return v.rule.known && !v.isSlow() && !v.reported.active() && v.used > v.reported.Used && since(v.reported.At, v.now) >= fastRateTime
}

// exceedsLeeway reports whether the leeway no longer covers the unreported tokens. A low
// counter has no leeway.
func (c *Counter) exceedsLeeway(now limit.Instant) bool {
	unreported := c.Estimate.unreported
	if unreported >= c.Rule.leeway {
		return true
	}
	return unreported >= halfToken && c.Rule.IsLow(c.Params, *c.State, now)
}

// hasObsoleteForecast reports whether a node that no longer predicts should end its last forecast. For a window it does so
// at once, because an error of one token can deny a client just below the limit.
func (v *view) hasObsoleteForecast() bool {
	endCanWait := v.rule.refill && v.now.Sub(v.reported.At) < heartbeat
	return v.reported.active() && !endCanWait
}

// mayHaveDrifted reports whether the node has used so much since its last report that the owner should compare their levels.
// A forecast follows the level, so a node whose level is too high finds nothing wrong with its forecast. For a
// fast limit, the error until the next heartbeat is too small to matter.
func (v *view) mayHaveDrifted() bool {
	return v.near && v.rule.refill && v.isSlow() && float64(v.used-v.reported.Used) >= max(driftTime*v.rule.rate, v.rule.tokens(driftTokens))
}

// reportingTime returns how long the node keeps reporting after it used up its leeway.
func (v *view) reportingTime() limit.Span {
	if v.soon || v.rule.withheld > 0 {
		return reportingTime
	}
	return farReportingTime
}

// canEndForecast reports whether the usage is so low again that the leeway covers it.
func (v *view) canEndForecast() bool {
	return !v.near && v.now >= v.reportingUntil && v.currentAdmittedRate(v.now) < endForecastBelow*v.rule.leewayRate
}

// isForecastWrong reports whether the owner's prediction for this node is wrong by more than the
// margin. If it is too high, the other nodes deny requests without a reason.
func (v *view) isForecastWrong() bool {
	margin := v.rule.farMargin(v.level, v.activeNodes())
	if v.soon {
		margin = v.rule.margin(v.level, v.activeNodes())
	}
	if !v.rule.refill && !v.reported.active() { // tokens that are charged late also leave a window late
		margin = min(margin, max(halfToken, windowLeewayPart*v.rule.leeway))
	}
	return math.Abs(float64(v.used)-v.reported.usedAt(v.now, v.integral)) >= margin
}

// isDemandWrong reports whether the reported demand is wrong and the other nodes need the new one.
func (v *view) isDemandWrong() bool {
	if !v.soon {
		return false
	}
	demand := v.requested.rate(v.now)
	reported := v.reported.Demand
	relevant := v.isDemandRelevant(demand)
	faded := !relevant && demand < idlePart*reported
	idle := demand < v.rule.tokens(minDemand) || faded
	requestsStopped := reported > 0 && idle
	requestsBegan := reported == 0 && relevant && v.now < v.reportingUntil
	switch {
	case requestsStopped, requestsBegan:
		return true
	case !v.near:
		return false
	}
	change := math.Abs(demand - reported)
	return change > demandTolerance*(demand+v.othersDemand)/math.Sqrt(v.activeNodes()) &&
		change*correctionTime > v.rule.tokens(relevantTokens)
}

// isDemandRelevant reports whether a demand at this node changes the admission probability.
func (v *view) isDemandRelevant(demand float64) bool {
	mattersAlone := demand*correctionTime > v.rule.tokens(relevantTokens)
	if mattersAlone {
		return true
	}
	totalMatters := (demand+v.othersDemand)*correctionTime > v.rule.tokens(relevantTotalTokens)
	return totalMatters && demand > v.rule.tokens(minDemand)
}

// isHeartbeatDue reports whether to repeat the last report. Far from the limit, that is necessary
// only while all usage, including the leeway, may exceed the refill.
func (v *view) isHeartbeatDue() bool {
	if v.reported.At == 0 || !v.reported.active() || v.now.Sub(v.reported.At) < v.rule.heartbeat {
		return false
	}
	unreported := (v.rule.nodes - v.activeNodes()) * v.rule.leewayRate
	return v.near || v.othersRate+v.currentAdmittedRate(v.now)+unreported > v.rule.rate
}

// ScheduleCheck sets NextCheck of a settled counter to the time at which its last report can
// become wrong without any request.
func (c *Counter) ScheduleCheck(now limit.Instant) {
	v := c.view(now)
	c.NextCheck = now.Add(v.checkAfter())
}

// checkAfter returns how long the last report stays right if no request arrives.
func (v *view) checkAfter() limit.Span {
	if v.mustReport {
		return 0
	}
	if !v.reported.active() { // the next check may delete the Estimate
		return max(maxCheckInterval, v.reportingUntil.Sub(v.now))
	}
	after := maxCheckInterval
	switch {
	case v.near && v.reported.Demand > 0: // the demand may have ended
		after = spanUpToMax(v.rule.tokens(missingRequests) / v.reported.Demand)
	case v.near:
		after = minCheckInterval
	}
	rate := v.reported.predictedRate(v.admitted)
	if rate <= 0 {
		return min(max(after, minCheckInterval), maxCheckInterval)
	}
	margin := v.rule.tokens(minMargin)
	if !v.soon {
		margin = v.rule.farMargin(v.level, v.activeNodes())
		after = min(after, v.forecastEndsAfter())
	}
	shortfallAfter := (float64(v.used) - v.reported.usedAt(v.now, v.integral) + margin) / rate
	return min(after, spanUpToMax(max(0, shortfallAfter)))
}

// forecastEndsAfter returns when canEndForecast becomes true if no request arrives.
func (v *view) forecastEndsAfter() limit.Span {
	admitted := v.currentAdmittedRate(v.now)
	if v.rule.leewayRate == 0 || admitted == 0 {
		return maxCheckInterval
	}
	decayed := admittedRateTime * math.Log(admitted/(endForecastBelow*v.rule.leewayRate))
	return max(spanUpToMax(max(0, decayed)), v.reportingUntil.Sub(v.now))
}

// spanUpToMax converts seconds, and returns at most maxCheckInterval.
func spanUpToMax(seconds float64) limit.Span {
	return limit.Span(min(seconds*float64(limit.Second), float64(maxCheckInterval)))
}

// EndForecast is for a node that is about to stop. Once requests have paused, it makes a report due that
// ends the owner's prediction. It reports whether the owner still predicts usage of this node.
func (e *Estimate) EndForecast(now limit.Instant) (predicted bool) {
	if e.reported.active() && now.Sub(e.requested.last) > minCheckInterval {
		e.endsForecast = true
		e.mustReport = true
		e.requested = demandMeter{price: e.requested.price}
		e.admittedRate = 0
	}
	return e.reported.active()
}
