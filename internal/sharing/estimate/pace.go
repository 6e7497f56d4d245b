package estimate

import "github.com/sluice-dev/sluice/internal/limit"

// pace is how fast a node uses tokens, as the owner measures it from the node's reports. Without forecasts, it shows the owner
// when the usage outruns the refill, so that the nodes must report precisely and get their updates at once. It is never charged.
type pace struct {
	at limit.Instant // of the last report with new tokens

	// The node has used so many tokens in so many seconds. Earlier reports count less, see paceTime.
	tokens, seconds float64
}

// observe measures the new tokens of a report. It ignores a report that registers a node, because its tokens may have any age.
func (p *pace) observe(now limit.Instant, tokens int64, rep *Report) {
	switch took := since(p.at, now); {
	case tokens <= 0 || rep.Register:
	case took > seconds(touchedTime):
		*p = pace{at: now, tokens: float64(tokens), seconds: seconds(rep.Age)}
	default:
		weight := decay(took, paceTime)
		*p = pace{at: now, tokens: p.tokens*weight + float64(tokens), seconds: p.seconds*weight + took}
	}
}

// rate returns the tokens per second. It falls while the next report is overdue, and soon ends.
func (p *pace) rate(now limit.Instant) float64 {
	silence := since(p.at, now)
	if silence > min(2*p.seconds+seconds(farReportingTime), seconds(touchedTime)) {
		return 0
	}
	return p.tokens / max(minRateTime, p.seconds, silence)
}

// measuredUsage returns the tokens per second of all nodes without a forecast, and how many of them exceed the leeway.
func (l *Ledger) measuredUsage() (total, aboveLeeway float64) {
	if l.rule.approved {
		return 0, 0
	}
	for i := range l.records {
		if rec := &l.records[i]; !rec.active() && rec.pace.tokens >= l.rule.tokens(paceTokens) {
			rate := rec.pace.rate(l.now)
			total += rate
			aboveLeeway += max(0, rate-l.rule.leewayRate)
		}
	}
	return total, aboveLeeway
}
