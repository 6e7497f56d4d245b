package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Ledger is the owner's record of one counter: the authoritative level, and a forecast of each
// node's usage. Nodes report with Apply. Check updates the nodes whose estimates have become
// too wrong. Make a Ledger with NewLedger. It is not safe for concurrent use.
//
// Between reports, the ledger charges the predicted usage. With an admission probability p, the
// level changes by
//
//	refill - constantRate - proportionalDemand × p   tokens per second
//
// For example, with a refill of 100 per second, a constant rate of 20, a proportional demand of
// 400 and p = 0.25, the level falls by 20 tokens in a second.
//
// A ledger is in one of three phases:
//
//	phase        begins                              what is special
//	collecting   the node becomes the owner, and     Nodes register, and the lowest level they
//	             other nodes may know more           know counts. Check sends no updates.
//	serving      registration is over, or the        Check sends updates, but not before readyAt.
//	             former owner has handed over
//	handingOver  HandOver: another node owns the     The next owner gets the usage that nodes
//	             counter now                         still report here. CancelHandOver ends it.
//
// Invariants, where F is the set of all forecasts, those of the records and unreported:
//
//	constantRate       = sum of Rate over the constant forecasts in F
//	proportionalDemand = sum of Demand over the proportional forecasts in F
//	totalDemand        = sum of Demand over F
//	totalUsed          = sum of usedAt(now) over the records + unreported.charged + start
//
// The start is arbitrary, because only changes of totalUsed matter. It stays the same while
// nodes report and time passes. It changes when a node registers or restarts, when a forecast
// expires, and with a hand-over or a partition.
type Ledger struct {
	// The last call of settle sets these three for the methods that run after it.
	params *decide.Params
	rule   *Rule
	now    limit.Instant // predicted usage is charged until then

	state     decide.State
	uncharged float64 // tokens used that are not in state yet: it holds whole tokens

	constantRate       float64 // tokens per second
	proportionalDemand float64 // tokens per second
	totalDemand        float64 // tokens per second
	totalUsed          float64 // tokens
	integral           float64 // the admission integral, in seconds

	records    []record // by node
	unreported unreported
	overflow   overflowLog

	phase     phase
	createdAt limit.Instant
	readyAt   limit.Instant // first updates
	former    formerOwner
	handOver  handOverProgress
	adopted   adopted

	sentOthers  sentUpdate // last update to all nodes that do not use the counter
	sentBackup  sentUpdate
	backup      int32   // node that got it
	unconfirmed []int32 // nodes whose last update may be lost

	precise    bool          // all nodes should report every token
	urgent     bool          // updates change decisions
	crowded    bool          // the leeway of all nodes could exceed the refill
	totalPace  float64       // tokens per second of the nodes without a forecast, at the last Check
	needsCopy  bool          // the backup gets the level at the next Check, however little it has changed
	reportedAt limit.Instant // last report with usage or demand, or hand-over
	usedAt     limit.Instant // last report with new usage

	resizingUntil limit.Instant // until then, other nodes may still have the limit's previous parameters

	overAdmitted     float64 // tokens admitted below level 0, until TakeOverAdmitted
	deepestOverdraft float64 // tokens, since the level was last above 0
}

// phase is what the owner does with a counter. The comment of Ledger has a table.
type phase uint8

const (
	collecting phase = iota
	serving
	handingOver
)

// NewLedger returns the ledger of an unused counter. If other nodes may know more, ready is
// later than now: nodes can register until then, and get no updates.
func NewLedger(r *Rule, now, ready limit.Instant) *Ledger {
	l := &Ledger{now: now, createdAt: now, readyAt: ready, reportedAt: now}
	if ready > now {
		return l
	}
	l.phase = serving
	if r.refill {
		l.overflow.fill(r.rate, now)
	}
	return l
}

// settle charges the predicted usage until now. It also sets the limit's parameters and the
// time for the unexported methods, which have no such arguments.
func (l *Ledger) settle(p *decide.Params, r *Rule, now limit.Instant) {
	l.rule = r
	if p != l.params {
		l.rescale(p, now)
	}
	if now <= l.now {
		return
	}
	began := l.now
	duration := since(l.now, now)
	before := l.level()
	l.now = now
	passed := r.admissionIntegral(before+r.slack, l.totalDemand, l.proportionalDemand, l.constantRate, duration)
	used := l.constantRate*duration + l.proportionalDemand*passed
	l.unreported.charged += l.unreported.predictedRate(passed/duration) * duration
	l.integral += passed
	l.totalUsed += used
	l.uncharged += used
	l.state = chargeWhole(p, l.state, began, &l.uncharged)
	l.uncharged = dropOverflow(p, l.state, began, now, l.uncharged)
	if r.refill {
		l.logOverflow(before+r.rate*duration-used-l.level(), used/duration, duration)
	}
}

// logOverflow records refill that was lost because the bucket was full at the end of the last
// duration seconds.
func (l *Ledger) logOverflow(lost, usageRate, duration float64) {
	if lost <= roundingError {
		return
	}
	fullTime := min(duration, lost/max(l.rule.rate-usageRate, roundingError))
	l.overflow.add(lost, l.rule.rate, limit.Span(fullTime*float64(limit.Second)), l.now)
}

// rescale changes the limit's parameters. All nodes get an update, because some may not know
// the usage under the old parameters.
func (l *Ledger) rescale(p *decide.Params, now limit.Instant) {
	if l.params != nil && *l.params != *p {
		l.state = decide.Rescale(l.state, now, l.params, p)
		l.deepestOverdraft = max(l.deepestOverdraft, -p.Level(l.state, now)) // admitted under the old limit
		l.resizingUntil = now.Add(policySpreadTime)
		l.sentOthers.valid = false
		l.sentBackup.valid = false
		for i := range l.records {
			l.records[i].sent.valid = false
		}
	}
	l.params = p
}

// level returns the tokens left.
func (l *Ledger) level() float64 { return l.params.Level(l.state, l.now) - l.uncharged }

// setLevel replaces the level, within the limits of the rule.
func (l *Ledger) setLevel(level float64) {
	level = min(max(level, l.rule.lowestLevel(level)), l.rule.burst)
	l.sentBackup.initialError += l.level() - level // totalUsed does not show this change
	l.uncharged = l.params.Level(l.state, l.now) - level
	l.state = chargeWhole(l.params, l.state, l.now, &l.uncharged)
}

// setState is setLevel with another node's state, which says when the tokens were used.
func (l *Ledger) setState(s decide.State, level float64) {
	l.uncharged += l.params.Level(s, l.now) - l.params.Level(l.state, l.now)
	l.state = s
	l.setLevel(level)
}

// charge lowers the level by usage that no record contains, or raises it.
func (l *Ledger) charge(tokens float64) {
	l.totalUsed += tokens
	l.uncharged += tokens
	l.state = chargeWhole(l.params, l.state, l.now, &l.uncharged)
}

// usageRate returns the predicted usage of all nodes in tokens per second, and the admission
// probability of proportional forecasts.
func (l *Ledger) usageRate() (rate, probability float64) {
	probability = l.rule.commonProbability(l.level()+l.rule.slack, l.totalDemand)
	return l.constantRate + l.proportionalDemand*probability, probability
}

// replaceForecast replaces a forecast, and its part of the sums. The caller has updated
// totalDemand, because the next forecast can depend on it.
func (l *Ledger) replaceForecast(current *Forecast, next Forecast) {
	l.addUsage(current, -1)
	l.addUsage(&next, 1)
	*current = next
	if math.Abs(l.constantRate) < roundingError {
		l.constantRate = 0
	}
	if l.proportionalDemand < roundingError {
		l.proportionalDemand = 0
	}
	if l.totalDemand < roundingError {
		l.totalDemand = 0
	}
}

// addUsage adds a forecast to the sums of usage. A sign of -1 subtracts it.
func (l *Ledger) addUsage(f *Forecast, sign float64) {
	if f.proportional {
		l.proportionalDemand += sign * f.Demand
	} else {
		l.constantRate += sign * f.Rate
	}
}

// countOverAdmitted counts the tokens by which the overdraft became deeper since the level was
// last above 0. An overdraft counts only beyond the error that a forecast may have.
func (l *Ledger) countOverAdmitted() {
	overdraft := -(l.level() + l.rule.slack + l.rule.margin(0, 1))
	switch {
	case overdraft <= 0:
		l.deepestOverdraft = 0
	case overdraft > l.deepestOverdraft:
		l.overAdmitted += overdraft - l.deepestOverdraft
		l.deepestOverdraft = overdraft
	}
}

// TakeOverAdmitted returns the over-admitted tokens since its last call.
func (l *Ledger) TakeOverAdmitted() float64 {
	tokens := l.overAdmitted
	l.overAdmitted = 0
	return tokens
}

// LevelFraction returns the level as a fraction of the burst.
func (l *Ledger) LevelFraction(p *decide.Params, r *Rule, now limit.Instant) float64 {
	l.settle(p, r, now)
	return (l.level() + r.slack) / r.full
}

// Reading returns what the counter has left.
func (l *Ledger) Reading(p *decide.Params, r *Rule, now limit.Instant) decide.Reading {
	l.settle(p, r, now)
	reading := p.Describe(l.state, now)
	reading.Remaining = limit.Amount(max(0, math.Round(l.level()+r.slack)))
	return reading
}

// State returns the level as the state of a counter.
func (l *Ledger) State(p *decide.Params, r *Rule, now limit.Instant) decide.State {
	l.settle(p, r, now)
	return p.Move(l.state, now, limit.Amount(math.Round(p.Level(l.state, now)-l.level()-r.slack)))
}

// IsBelow reports whether the level is below a fraction of the burst.
func (l *Ledger) IsBelow(p *decide.Params, r *Rule, fraction float64, now limit.Instant) bool {
	l.settle(p, r, now)
	return l.level()+r.slack < fraction*r.full
}

// BatchingDelay returns how long an update may wait for others in the same frame.
func (l *Ledger) BatchingDelay(r *Rule) limit.Span {
	return r.batchingDelay(l.urgent, l.totalDemand+l.totalPace)
}

// InDemand reports whether clients use the counter. Otherwise the owner repeats no update: a node whose
// estimate is low reports its next request by itself, see Rule.IsLow.
func (l *Ledger) InDemand(now limit.Instant) bool {
	expectsUsage := l.totalDemand > 0 || l.constantRate > 0
	usedRecently := l.usedAt != 0 && now.Sub(l.usedAt) <= preciseRepeat
	return expectsUsage || usedRecently
}

// Precise reports whether all nodes should report every token.
func (l *Ledger) Precise() bool { return l.precise }

// CheckAfter returns for how long no Check is necessary if no report arrives.
func (l *Ledger) CheckAfter(now limit.Instant) limit.Span {
	switch {
	case l.phase == collecting || now < l.readyAt || l.unreported.predicts:
		return 0
	case !l.precise || !l.InDemand(now):
		return limit.Second
	case l.rule.rarelyRequested(l.totalDemand):
		return maxCheckInterval
	}
	return 0
}

// Idle reports whether the ledger can be deleted without effect: the counter is full and no
// node uses it.
func (l *Ledger) Idle(p *decide.Params, r *Rule, now limit.Instant) bool {
	l.settle(p, r, now)
	return !l.isPredicting() && now.Sub(l.reportedAt) > ledgerIdleTime && l.level() >= r.burst-fullMargin
}

// isPredicting reports whether any node has a forecast.
func (l *Ledger) isPredicting() bool {
	return l.constantRate != 0 || l.proportionalDemand != 0 || l.totalDemand != 0
}
