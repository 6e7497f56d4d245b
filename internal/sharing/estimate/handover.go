package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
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

// HandOver is a message from the former owner of a counter to the next one. It describes the whole
// counter. It is sent as a Report, see [HandOver.AsReport] and [HandOverIn].
type HandOver struct {
	Level     float64 // tokens left
	Window    Window  // when the tokens of a window were used
	Past      uint16  // coarse history of a sliding window, see encodePast
	AsideCode int64   // tokens that are set aside, see decide.Params.AsideCode

	Rate   float64 // tokens per second that all nodes use
	Demand float64 // tokens per second requested from all nodes

	Late    int64      // tokens reported to the former owner since its first HandOver
	LateAge limit.Span // time since the last late token of a window; 0: unknown
}

// AsReport returns the Report that carries h. Frames and package share both depend on this mapping.
func (h HandOver) AsReport() Report {
	return Report{
		HandOver:     true,
		Register:     true, // otherwise a frame omits OthersRate, OthersDemand and Unreported
		Level:        h.Level,
		Window:       h.Window,
		Generation:   h.Past,
		Unreported:   h.AsideCode,
		OthersRate:   h.Rate,
		OthersDemand: h.Demand,
		Used:         h.Late,
		Age:          h.LateAge,
	}
}

// HandOverIn is the reverse of [HandOver.AsReport], for a report with the HandOver flag.
// It is not a method, because package share exports the methods of Report.
func HandOverIn(rep *Report) HandOver {
	return HandOver{
		Level:     rep.Level,
		Window:    rep.Window,
		Past:      rep.Generation,
		AsideCode: rep.Unreported,
		Rate:      rep.OthersRate,
		Demand:    rep.OthersDemand,
		Late:      rep.Used,
		LateAge:   rep.Age,
	}
}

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

// isSender reports whether a message comes from the process that has handed the counter over.
func (f *formerOwner) isSender(from Sender) bool {
	return f.handedOver && f.sender.Node == from.Node && f.sender.Incarnation == from.Incarnation
}

// acceptsHandOver reports whether the ledger would still take the level of a former owner.
func (l *Ledger) acceptsHandOver() bool {
	return !l.former.handedOver && l.now.Sub(l.createdAt) <= acceptHandOverTime
}

// noteUsage notes when reported tokens of a window were used, for a hand-over in either direction.
func (l *Ledger) noteUsage(tokens float64, usedAt limit.Instant) {
	if tokens < 1 || l.rule.refill {
		return
	}
	l.handOver.usedAt = max(l.handOver.usedAt, usedAt)
	if l.acceptsHandOver() {
		f := &l.former
		f.timed = l.params.Debit(f.timed, usedAt, limit.Amount(tokens))
		f.timedTokens += math.Floor(tokens)
	}
}

// handOverProgress is what the former owner remembers while it hands its counter over. It passes on how
// many tokens nodes have reported to it since the first hand-over. That total only grows, so
// the next owner can ignore repeated and old messages.
type handOverProgress struct {
	since     limit.Instant // of the first message; 0: no hand-over
	lateEnded int64         // late tokens of counts that have begun anew
	usedAt    limit.Instant // time of the last token of a window that was reported without a forecast
}

// HandOver returns the message for the next owner.
func (l *Ledger) HandOver(p *decide.Params, r *Rule, now limit.Instant) HandOver {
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
	return HandOver{
		Level:     update.Level,
		Window:    windowOf(p, l.state, now),
		Past:      encodePast(p, l.state, now),
		AsideCode: int64(p.AsideCode(l.state, now)),
		Rate:      update.Rate,
		Demand:    update.Demand,
		Late:      l.ReportedLate(),
		LateAge:   age,
	}
}

// CancelHandOver makes this node the owner again.
func (l *Ledger) CancelHandOver() {
	if l.phase == handingOver {
		l.phase = serving
		l.handOver = handOverProgress{}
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
func (l *Ledger) applyHandOver(from Sender, h HandOver) {
	former := &l.former
	switch {
	case l.acceptsHandOver():
		l.takeOver(h)
		former.handedOver = true
		former.sender = from
		former.lateApplied = h.Late
	case former.isSender(from) && h.Late > former.lateApplied:
		tokens := l.unreported.chargeable(float64(h.Late - former.lateApplied))
		former.lateApplied = h.Late
		l.totalUsed += tokens
		l.uncharged += tokens
		l.chargeEarlier(h.Window.usedAt(l.params, l.now).Add(-min(h.LateAge, acceptHandOverTime)))
	}
}

// Lower uses a hand-over that Apply has ignored, if the pool was not split: it came late, or several nodes
// had a ledger while their views differed. The lower level of a low-rate limit counts, because no refill
// makes up for forgotten usage. Call it after Apply.
func (l *Ledger) Lower(from Sender, h HandOver) {
	ignored := !l.former.handedOver || l.former.sender.Node != from.Node
	if ignored && l.rule.lowRate && h.Level < l.level() {
		before := l.level()
		l.lowerTo(h.Level, &h.Window)
		l.totalUsed += before - l.level()
	}
}

// takeOver begins with the level of the former owner. It predicts the usage of the nodes that
// have not registered yet.
func (l *Ledger) takeOver(h HandOver) {
	if l.phase == collecting {
		l.phase = serving
	}
	if l.params.Algorithm() == decide.Sliding && h.Past != 0 {
		l.state = decodePast(l.params, l.rule.burst-h.Level, h.Past, l.now)
	}
	if h.AsideCode > 0 {
		l.state = l.params.SetAside(l.state, l.now, uint64(h.AsideCode))
	}
	l.deepestOverdraft = max(l.deepestOverdraft, -h.Level) // the former owner has counted it
	state, level := h.Window.apply(l.params, l.state, h.Level, l.now)
	unknown := l.usageUnknownToFormer()
	if f := &l.former; h.Window.isRecent(l.params, l.now) && f.timedTokens <= unknown {
		state = l.params.DebitAll(state, l.now, f.timed)
		unknown += float64(l.params.Used(f.timed, l.now)) - f.timedTokens
	}
	l.setState(state, level-unknown)
	l.unreported.charged = 0
	l.predictUnregistered(l.rule.unthrottledTotal(h.Rate, h.Demand, h.Level), h.Demand)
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
