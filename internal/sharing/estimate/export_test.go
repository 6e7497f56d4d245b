package estimate

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// RareDelay is how long an urgent report waits while requests are rare.
const RareDelay = rareDelay

// Level returns the tokens left in a settled state.
func (e *Estimate) Level(p *decide.Params, s decide.State, now limit.Instant) float64 {
	return p.Level(s, now) - e.uncharged
}

// Probability returns the admission probability for one token in a settled state.
func (e *Estimate) Probability(p *decide.Params, r *Rule, s decide.State, now limit.Instant) float64 {
	return e.probabilityAt(r, e.level(p, r, s, now), now)
}

// Demand returns the measured demand in tokens per second.
func (e *Estimate) Demand(now limit.Instant) float64 { return e.requested.rate(now) }

// Used returns the tokens that the node counts as its own.
func (e *Estimate) Used() int64 { return e.used }

// TargetLevel returns the target level in tokens.
func (r *Rule) TargetLevel() float64 { return r.targetLevel }

// CommonProbability returns the admission probability that all nodes compute.
func (r *Rule) CommonProbability(level, totalDemand float64) float64 {
	return r.commonProbability(level, totalDemand)
}

// Leeway returns the number of unreported tokens from which a node has to report.
func (r *Rule) Leeway() float64 { return r.leeway }

// Full returns the tokens of a full counter, with the slack of a small burst.
func (r *Rule) Full() float64 { return r.full }

// Level returns the tokens left in the ledger.
func (l *Ledger) Level(p *decide.Params, r *Rule, now limit.Instant) float64 {
	l.settle(p, r, now)
	return l.level()
}

// TotalUsed returns the usage that the ledger has charged since it began.
func (l *Ledger) TotalUsed(p *decide.Params, r *Rule, now limit.Instant) float64 {
	l.settle(p, r, now)
	return l.totalUsed
}

// Sums are the ledger's sums over its forecasts, in tokens per second.
type Sums struct{ ConstantRate, ProportionalDemand, TotalDemand float64 }

// UnthrottledRate returns the usage of all nodes if nothing were denied.
func (s Sums) UnthrottledRate() float64 { return s.ConstantRate + s.ProportionalDemand }

// Sums returns the sums as the ledger keeps them.
func (l *Ledger) Sums() Sums { return Sums{l.constantRate, l.proportionalDemand, l.totalDemand} }

// ForecastSums adds up the forecasts of all records and of the unreported usage.
func (l *Ledger) ForecastSums() (sums Sums) {
	forecasts := []*Forecast{&l.unreported.Forecast}
	for i := range l.records {
		forecasts = append(forecasts, &l.records[i].Forecast)
	}
	for _, f := range forecasts {
		sums.TotalDemand += f.Demand
		if f.proportional {
			sums.ProportionalDemand += f.Demand
		} else {
			sums.ConstantRate += f.Rate
		}
	}
	return sums
}

// ForecastUsed adds up the predicted usage of all records, and the charged usage of nodes that
// do not report.
func (l *Ledger) ForecastUsed() float64 {
	used := l.unreported.charged
	for i := range l.records {
		used += l.records[i].usedAt(l.now, l.integral)
	}
	return used
}

// UsageRate returns the predicted usage of all nodes in tokens per second.
func (l *Ledger) UsageRate(p *decide.Params, r *Rule, now limit.Instant) float64 {
	l.settle(p, r, now)
	rate, _ := l.usageRate()
	return rate
}

// Records returns the number of nodes that the ledger knows.
func (l *Ledger) Records() int { return len(l.records) }

// PredictedRate returns the unthrottled usage of the others that a node with some demand takes from an update.
func (r *Rule) PredictedRate(u *Update, demand float64) float64 {
	e := Estimate{reported: Forecast{Demand: demand}}
	e.predictOthers(r, u, 0)
	return e.othersUnthrottled
}

// Contend notes that the client may be above its limit, as a denial does.
func (e *Estimate) Contend(now limit.Instant) { e.contendedUntil = now.Add(contendedTime) }
