package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// When the pool changes, a counter gets another owner. The former owner hands its level over,
// but nodes learn of the change at different times. Some report to the next owner before its
// hand-over arrives, and some still report to the former owner after it. No token may be
// charged twice, and none may be missing:
//
//	next owner's level = handed-over level - formerOwner.unknown - usage of new nodes
//	charged later      = usage reported to the former owner since, less unreported.charged
//
// For example, the former owner hands over a level of 700. Node 1 registered before and has
// used 5 tokens more than predicted since. Node 2 is new and has used 20. The next owner begins
// with 675. Until node 3 registers, the owner predicts its usage and charges 8 tokens. Node 3
// then reports to the former owner that it has used 10, and the former owner passes that on: 2
// are charged.

// formerOwner is what a ledger knows of the previous owner of its counter.
type formerOwner struct {
	handedOver  bool
	sender      Sender // of the hand-over
	lateApplied int64  // late tokens that it has passed on

	// unknown is the usage of registered nodes that the former owner does not know: tokens that
	// were unreported when they registered, and errors of their forecasts since.
	unknown float64

	// timed has the tokens of a window that nodes have reported before the hand-over arrived, each at
	// its time. TimedTokens is their number, including those that have left the window.
	timed       decide.State
	timedTokens float64
}

// noteUsage notes when reported tokens of a window were used, for a hand-over in either direction.
func (l *Ledger) noteUsage(tokens float64, usedAt limit.Instant) {
	if tokens < 1 || l.rule.refill {
		return
	}
	l.handOver.usedAt = max(l.handOver.usedAt, usedAt)
	if f := &l.former; !f.handedOver && l.now.Sub(l.createdAt) <= acceptHandOverTime {
		f.timed = l.params.Debit(f.timed, usedAt, limit.Amount(tokens))
		f.timedTokens += math.Floor(tokens)
	}
}

// handOver is what the former owner remembers while it hands its counter over. It passes on how
// many tokens nodes have reported to it since the first hand-over. That total only grows, so
// the next owner can ignore repeated and old messages.
type handOver struct {
	since     limit.Instant // of the first message; 0: no hand-over
	lateEnded int64         // late tokens of counts that have begun anew
	usedAt    limit.Instant // time of the last token of a window that was reported without a forecast
}

// HandOver returns the message for the next owner.
func (l *Ledger) HandOver(p *decide.Params, r *Rule, now limit.Instant) Report {
	update := l.NewUpdate(p, r, now)
	if l.phase != handingOver {
		l.phase = handingOver
		l.handOver.since = now
		for i := range l.records {
			l.records[i].usedAtHandOver = l.records[i].usedAt(now, l.integral)
		}
	}
	var age limit.Span
	if l.handOver.usedAt != 0 && !l.isPredicting() {
		age = now.Sub(l.handOver.usedAt)
	}
	return Report{
		HandOver: true, Register: true, Age: age,
		Level: update.Level, OthersRate: update.Rate, OthersDemand: update.Demand, Window: windowOf(p, l.state, now),
		Used:       l.ReportedLate(),
		Generation: encodePast(p, l.state, now),
		Unreported: int64(p.AsideCode(l.state, now)),
	}.withShareFields()
}

// CancelHandOver makes this node the owner again.
func (l *Ledger) CancelHandOver() {
	if l.phase == handingOver {
		l.phase = serving
		l.handOver = handOver{}
	}
}

// ReportedLate returns how many tokens nodes have reported here since the hand-over.
func (l *Ledger) ReportedLate() int64 {
	late := l.handOver.lateEnded
	for i := range l.records {
		late += l.records[i].usedSince(l.handOver.since)
	}
	return late
}

// usedSince returns how many tokens a node has reported since the hand-over.
func (rec *record) usedSince(handOver limit.Instant) int64 {
	if handOver == 0 || rec.At <= handOver {
		return 0
	}
	return max(0, rec.Used-int64(rec.usedAtHandOver))
}

// ReceivedHandOver reports whether the former owner has handed the counter over.
func (l *Ledger) ReceivedHandOver() bool { return l.former.handedOver }

// applyHandOver uses a message of the former owner: the first one has the level, and the others
// have late usage. It ignores a second former owner, and one that hands over after
// acceptHandOverTime: the pool may have been split, and both sides had a ledger. But see Lower.
func (l *Ledger) applyHandOver(from Sender, rep *Report) {
	former := &l.former
	switch {
	case !former.handedOver && l.now.Sub(l.createdAt) <= acceptHandOverTime:
		l.takeOver(rep)
		former.handedOver = true
		former.sender = from
		former.lateApplied = rep.Used
	case former.handedOver && former.sender.Node == from.Node && former.sender.Incarnation == from.Incarnation && rep.Used > former.lateApplied:
		tokens := l.unreported.chargeable(float64(rep.Used - former.lateApplied))
		former.lateApplied = rep.Used
		l.totalUsed += tokens
		l.uncharged += tokens
		l.chargeEarlier(rep.Window.usedAt(l.params, l.now).Add(-min(rep.Age, acceptHandOverTime)))
	}
}

// Lower uses a hand-over that Apply has ignored, if the pool was not split: it came late, or several nodes
// had a ledger while their views differed. The lower level of a low-rate limit counts, because no refill
// makes up for forgotten usage. Call it after Apply.
func (l *Ledger) Lower(from Sender, rep *Report) {
	if ignored := !l.former.handedOver || l.former.sender.Node != from.Node; ignored && l.rule.lowRate && rep.Level < l.level() {
		before := l.level()
		l.lowerTo(rep)
		l.totalUsed += before - l.level()
	}
}

// takeOver begins with the level of the former owner. It predicts the usage of the nodes that
// have not registered yet.
func (l *Ledger) takeOver(rep *Report) {
	if l.phase == collecting {
		l.phase = serving
	}
	if l.params.Algorithm() == decide.Sliding && rep.Generation != 0 {
		l.state = decodePast(l.params, l.rule.burst-rep.Level, rep.Generation, l.now)
	}
	if rep.Unreported > 0 {
		l.state = l.params.SetAside(l.state, l.now, uint64(rep.Unreported))
	}
	l.deepestOverdraft = max(l.deepestOverdraft, -rep.Level) // the former owner has counted it
	state, level := rep.Window.apply(l.params, l.state, rep.Level, l.now)
	unknown := l.usageUnknownToFormer()
	if f := &l.former; rep.Window.isRecent(l.params, l.now) && f.timedTokens <= unknown {
		state = l.params.DebitAll(state, l.now, f.timed)
		unknown += float64(l.params.Used(f.timed, l.now)) - f.timedTokens
	}
	l.setState(state, level-unknown)
	l.unreported.charged = 0
	l.predictUnregistered(l.rule.unthrottledTotal(rep.OthersRate, rep.OthersDemand, rep.Level), rep.OthersDemand)
	l.subtractRegistered(0, 0) // ends a prediction that is too small for a node
}

// usageUnknownToFormer returns the tokens reported to this owner that the former owner's level
// does not contain.
func (l *Ledger) usageUnknownToFormer() float64 {
	tokens := l.former.unknown
	for i := range l.records {
		if rec := &l.records[i]; rec.usedAtHandOver == 0 { // a new node
			tokens += rec.usedAt(l.now, l.integral)
		}
	}
	return tokens
}

// Dissolve is the reverse of Seed, for a ledger that is about to be deleted. It lowers this node's settled counter to
// the level of the ledger, less its unreported usage. If the counter stays shared, its next report starts a new ledger.
func (l *Ledger) Dissolve(c *Counter, now limit.Instant) {
	l.settle(c.Params, c.Rule, now)
	e := c.Estimate
	unreported := max(0, float64(e.used)-e.reported.usedAt(now, e.integral))
	e.uncharged = max(e.uncharged, c.Params.Level(*c.State, now)-l.level()+unreported)
	*c.State = chargeWhole(c.Params, *c.State, now, &e.uncharged)
	e.ReportAgain()
}

// Seed uses this node's own estimate of a counter that it owns now.
func (l *Ledger) Seed(p *decide.Params, r *Rule, e *Estimate, s decide.State, now limit.Instant) {
	l.SeedExcept(p, r, e, s, now, 0)
}

// SeedExcept is like Seed, without the tokens that this node is going to report itself.
func (l *Ledger) SeedExcept(p *decide.Params, r *Rule, e *Estimate, s decide.State, now limit.Instant, unreported int64) {
	l.settle(p, r, now)
	level := e.level(p, r, s, now) - r.slack
	if !l.former.handedOver {
		l.state = p.SetAside(l.state, now, p.AsideCode(s, now))
		if level+float64(unreported) < l.level() {
			if p.Algorithm() != decide.Sliding {
				s = l.state
			}
			l.setState(s, level+float64(unreported))
		}
	}
	rate := e.othersRate
	demand := e.othersDemand
	l.unreported.othersRate = max(l.unreported.othersRate, rate)
	if e.reported.active() { // otherwise its own usage would look like that of a missing node
		rate += e.currentAdmittedRate(now)
		demand += e.requested.rate(now)
	}
	l.unreported.learn(r, rate, demand, level)
}
