package estimate

import "github.com/sluice-dev/sluice/internal/limit"

// Forecast predicts how many tokens a node has used from one counter, based on its last report.
// The node (Estimate.reported) and the counter's owner (Ledger.records) both compute it: dead
// reckoning. The node reports again when its real count is off by more than a margin.
//
// Near the limit, nodes admit requests with a common probability p. Each node computes p from
// the tokens left and the total demand. Most forecasts are proportional to p, so they follow
// the level without new reports:
//
//	used(t) = Used + Demand × ∫ p dt
//
// Here ∫ p dt is the admission integral, in seconds. The Ledger and each Estimate keep their
// own. For example, 500 tokens used, a demand of 200 per second and p = 0.25 predict 550
// tokens one second later.
//
// The other forecasts are constant: Used + Rate × (t - At). They apply to nodes without a
// reported demand, to a node with most of the demand, and to limits below 10 tokens per
// second.
//
// Invariants: Rate and Demand are never negative. The Demand of a proportional forecast is
// above zero. Ledger.expire ends each node's forecast when it is older than Hold.
type Forecast struct {
	Used   int64         // tokens used up to the report
	Rate   float64       // tokens per second admitted
	Demand float64       // tokens per second requested, whether admitted or denied
	At     limit.Instant // time of the report

	proportional bool    // usage is Demand × p, not Rate
	integral     float64 // admission integral at which the forecast equals Used, in seconds
}

// begin starts the forecast at an admission integral, and selects proportional or constant.
func (f *Forecast) begin(r *Rule, totalDemand, integral float64) {
	f.integral = integral
	f.proportional = !r.lowRate && f.Demand > 0 && f.Demand <= dominantShare*totalDemand
}

// active reports whether the forecast has any usage or demand.
func (f *Forecast) active() bool { return f.Rate > 0 || f.Demand > 0 }

// usedAt returns the predicted number of tokens used until now. Integral is the admission
// integral at now.
func (f *Forecast) usedAt(now limit.Instant, integral float64) float64 {
	if f.proportional {
		return float64(f.Used) + f.Demand*(integral-f.integral)
	}
	return float64(f.Used) + f.Rate*since(f.At, min(now, f.At.Add(Hold)))
}

// predictedRate returns the predicted usage at an admission probability, in tokens per second.
func (f *Forecast) predictedRate(probability float64) float64 {
	if f.proportional {
		return f.Demand * probability
	}
	return f.Rate
}

// unthrottledRate returns the usage of the other nodes if nothing were denied, in tokens per
// second. The receiver of u predicts their usage with it. Probability is the common one at the
// level in u.
func (r *Rule) unthrottledRate(u *Update, probability float64) float64 {
	switch {
	case r.lowRate || u.Demand == 0:
		return u.Rate
	case probability > minProbability:
		return u.Rate / probability
	}
	return u.Demand // the quotient would be too uncertain
}

// unthrottledTotal returns the usage of all nodes if nothing were denied, in tokens per
// second. All arguments are the view of one node, because the level it sees determined the
// rate it reports.
func (r *Rule) unthrottledTotal(totalRate, totalDemand, level float64) float64 {
	return totalRate / max(minProbability, r.commonProbability(level+r.slack, totalDemand))
}

// allowsProportional reports whether forecasts may be proportional at a total demand.
func (r *Rule) allowsProportional(totalDemand float64) bool {
	return !r.lowRate && !r.Alone() && totalDemand > 0
}

// commonProbability returns the admission probability p of proportional forecasts, from 0 to
// 1. Level is the number of tokens left, with Rule.slack included.
func (r *Rule) commonProbability(level, totalDemand float64) float64 {
	if !r.allowsProportional(totalDemand) {
		return 1
	}
	return r.probability(level, totalDemand, 1)
}

// admissionIntegral returns ∫ p dt over the next d seconds, in seconds. Level is as in
// commonProbability. Usage lowers the level by unthrottledRate × p + constantRate tokens per
// second.
//
// With continuous refill, p is 0 below one token, because all nodes deny until the token is
// complete. Predicting usage there would make every node wait for tokens that no node uses.
func (r *Rule) admissionIntegral(level, totalDemand, unthrottledRate, constantRate, d float64) float64 {
	if !r.allowsProportional(totalDemand) {
		return d
	}
	if r.continuous && level < 1 {
		netRefill := r.rate - constantRate
		if level+netRefill*d < 1 {
			return 0
		}
		d -= (1 - level) / netRefill
		level = 1
	}
	steps := min(1+int(d/(r.fastSettleTime/stepsPerSettle)), maxSteps)
	step := d / float64(steps)
	sum := 0.0
	for range steps {
		probability := r.probability(level, totalDemand, 1)
		sum += probability * step
		level -= (probability*unthrottledRate + constantRate) * step
		if r.continuous {
			level = min(level+r.rate*step, r.full)
		}
	}
	return sum
}
