package estimate

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Sender identifies a report: the node, its incarnation, and the order of its reports.
type Sender struct {
	Node        int32
	Incarnation uint32
	Seq         uint32 // wraps around
}

// record is the ledger's knowledge of one node: its last report as a forecast, and the last
// update it got.
type record struct {
	Forecast
	node        int32
	incarnation uint32
	seq         uint32
	generation  uint16

	// usedAtHandOver is the part of the node's usage that another owner knows. For a node that
	// registered here it is the usage until then, which the former owner knows. During a
	// hand-over it is the usage that the handed-over level contains. 0: a new node.
	usedAtHandOver float64

	pace pace

	overflowSeen  float64 // overflowLog.total at the last report
	sent          sentUpdate
	preciseSentAt limit.Instant // last update that asked for precise reports

	// A node that is declared down can turn out to be reachable. NodeNotDown then restores its
	// forecast.
	endedForecast Forecast
	endedAt       limit.Instant

	unreachable bool       // and has not reported since
	delay       limit.Span // how long its last report has waited, for example while this node was frozen
	clockAgrees bool       // the time in one of its reports was that of this node
}

// find returns the index of a node's record, or where to insert it.
func (l *Ledger) find(node int32) (int, bool) {
	return slices.BinarySearchFunc(l.records, node, func(rec record, node int32) int { return int(rec.node - node) })
}

// Knows reports whether a node has reported to this ledger.
func (l *Ledger) Knows(node int32) bool {
	_, known := l.find(node)
	return known
}

// Expect adds an empty record for a node whose first report was dropped, so that its next report is charged in full.
// Without a record, the ledger would assume that its level already contains those tokens.
func (l *Ledger) Expect(from Sender, generation uint16, since limit.Instant) {
	if i, known := l.find(from.Node); !known {
		first := record{Forecast: Forecast{At: since}, node: from.Node, incarnation: from.Incarnation, seq: from.Seq, generation: generation}
		l.records = slices.Insert(l.records, i, first)
	}
}

// Apply charges a report. It returns by how many tokens the level fell, and false if a newer
// report has arrived before.
func (l *Ledger) Apply(p *decide.Params, r *Rule, from Sender, rep *Report, now limit.Instant) (fell float64, ok bool) {
	l.settle(p, r, now)
	before := l.level()
	if rep.HandOver {
		l.reportedAt = now
		l.applyHandOver(from, HandOverIn(rep))
		return before - l.level(), true
	}
	i, known := l.find(from.Node)
	if !known {
		l.records = slices.Insert(l.records, i, record{node: from.Node})
	}
	rec := &l.records[i]
	sameIncarnation := known && rec.incarnation == from.Incarnation
	if sameIncarnation && int32(from.Seq-rec.seq) < 0 {
		return 0, false
	}
	usageChanged := rep.Used != rec.Used
	expectsUsage := rep.Rate > 0 || rep.Demand > 0
	if !known || expectsUsage || usageChanged { // the owner's own node reports without a change too
		l.reportedAt = now
	}
	bringsOldUsage := !known && rep.Register
	if usageChanged && !bringsOldUsage {
		l.usedAt = now
	}
	continues := sameIncarnation && rec.generation == rep.Generation
	if !continues {
		l.restart(rec, from.Incarnation, rep.Generation)
	}
	rec.seq = from.Seq
	rec.endedForecast = Forecast{}
	clockAgreedBefore := sameIncarnation && rec.clockAgrees
	rec.clockAgrees = clockAgreedBefore || rep.Window.isRecent(p, now)
	refunds := rep.Used < rec.Used
	rec.pace.observe(now, rep.Used-rec.Used, rep)
	l.applyUsage(rec, rep, continues)
	if rep.Raise {
		l.lowerTo(rep.Level, &rep.Window)
	}
	if refunds {
		l.shareRefund(rec)
	}
	if rep.Window.At != 0 {
		rec.delay = now.Sub(l.timeOfUse(rec, &rep.Window))
	}
	// Until it has an answer, a registering node offers all its further usage to the next owner as unreported.
	if rep.Register || l.staysTooLow(rec, rep.Level) {
		l.SendAgain(from.Node)
	}
	rec.overflowSeen = l.overflow.total
	rec.sent.setError(l, rep.Level-l.level(), rec.Used)
	return before - l.level(), true
}

// staysTooLow reports whether a node's level would stay much too low, because the node predicts usage that has ended.
// A node without a forecast gets no regular updates that would correct that.
func (l *Ledger) staysTooLow(rec *record, level float64) bool {
	return !rec.active() && l.level()-level > l.rule.farMargin(l.level(), 1)
}

// shareRefund plans an update for the nodes without a forecast whose level is much too low after the refund of another node.
// A node that has never had an update still counts all its own tokens. If the sender has had none, it has refunded tokens that
// it does not know of, so it gets one too.
func (l *Ledger) shareRefund(from *record) {
	if !from.sent.valid {
		l.SendAgain(from.node)
	}
	margin := l.rule.farMargin(l.level(), 1)
	for i := range l.records {
		rec := &l.records[i]
		mayBeTooLow := !rec.sent.valid || rec.sent.levelError(l, float64(rec.Used)) <= -margin
		if rec != from && !rec.active() && mayBeTooLow {
			l.SendAgain(rec.node)
		}
	}
}

// restart prepares a record for a count that begins at 0, because the node or its estimate is
// new. Usage that was charged stays charged.
func (l *Ledger) restart(rec *record, incarnation uint32, generation uint16) {
	l.setForecast(rec, Forecast{Used: int64(rec.usedAt(l.now, l.integral)), At: l.now})
	l.handOver.lateEnded += rec.usedSince(l.handOver.since)
	rec.Forecast = Forecast{At: l.now}
	rec.incarnation = incarnation
	rec.generation = generation
	rec.sent = sentUpdate{}
	rec.usedAtHandOver = 0
	rec.unreachable = false
	rec.overflowSeen = 0 // the report's age limits the refund
}

// applyUsage replaces a node's forecast by its report. If the record continues, or the node is
// new to the pool, its usage is charged. Otherwise the node registers with a new owner. Its
// usage until now is then part of a level: that of the ledger, or the one in the report.
func (l *Ledger) applyUsage(rec *record, rep *Report, continues bool) {
	next := Forecast{Used: rep.Used, Rate: rep.Rate, Demand: rep.Demand, At: l.now}
	newToPool := rep.Fresh && !rep.Register
	if !continues && !newToPool {
		rec.usedAtHandOver = float64(rep.Used)
		l.setForecast(rec, next)
		l.register(rep, rec.Rate, rec.Demand)
		return
	}
	if tokens, ok := l.timedTokens(rec, rep); ok {
		rec.unreachable = false
		l.chargeTimed(tokens)
		l.setForecast(rec, next)
		return
	}
	age := rep.Age
	if continues && rep.Register { // it reported to another owner since
		age = max(age, l.now.Sub(rec.At)+rec.delay)
		wasAbsent := age > acceptHandOverTime || rep.Used-rep.Unreported > rec.Used
		hasUsableTime := rep.Window.At != 0 && rec.clockAgrees // it may be old, because owners are busy after a split
		if wasAbsent && !rec.active() && hasUsableTime {
			l.chargeAbsence(rec, next, rep, age)
			return
		}
		l.skipAdopted(rec, rep)
	}
	l.correctForecast(rec, next, age, l.timeOfUse(rec, &rep.Window))
}

// register uses the knowledge of a node that has not reported to this owner before: the level,
// its unreported usage, and the usage of the whole pool. Rate and demand are its own.
func (l *Ledger) register(rep *Report, rate, demand float64) {
	usedAt := rep.Window.usedAt(l.params, l.now)
	if l.former.handedOver {
		l.uncharged += l.unreported.chargeable(float64(rep.Unreported))
		l.chargeEarlier(usedAt)
	} else {
		before := l.adopted.recent(l.now)
		l.lowerTo(rep.Level, &rep.Window)
		l.adopted.leaveOut(float64(rep.Used), before)
	}
	l.former.unknown += float64(rep.Unreported)
	l.noteUsage(float64(rep.Unreported), usedAt)
	switch {
	case !rep.Register:
	case l.phase == collecting:
		l.unreported.othersRate = max(l.unreported.othersRate, rep.OthersRate)
		l.unreported.learn(l.rule, rep.OthersRate+rep.Rate, rep.OthersDemand+rep.Demand, rep.Level)
	default:
		l.subtractRegistered(rate, demand)
	}
}

// lowerTo takes the level of a message if that is lower.
func (l *Ledger) lowerTo(sentLevel float64, w *Window) {
	if state, level := w.apply(l.params, l.state, sentLevel, l.now); level < l.level() {
		l.adopt(state, level)
	}
}

// correctForecast replaces the forecast of a node and charges the difference between its
// reported and its predicted usage. The node used these tokens during the last age. They are
// refunded as far as the bucket overflowed since: see overflowLog. A window counts them from usedAt.
func (l *Ledger) correctForecast(rec *record, next Forecast, age limit.Span, usedAt limit.Instant) {
	tokens := float64(next.Used) - rec.usedAt(l.now, l.integral)
	if rec.unreachable {
		rec.unreachable = false
		tokens = l.nodeReturned(tokens, &next)
	}
	if rec.usedAtHandOver != 0 {
		l.former.unknown += tokens
	}
	if !rec.active() {
		l.noteUsage(tokens, usedAt)
	}
	lowest := l.rule.lowestLevel(l.level())
	l.totalUsed += tokens
	l.uncharged += tokens - l.refund(rec, tokens, age)
	l.chargeEarlier(usedAt)
	if l.level() < lowest {
		l.setLevel(lowest)
	}
	l.setForecast(rec, next)
}

// setForecast replaces the forecast of a node without charging anything.
func (l *Ledger) setForecast(rec *record, next Forecast) {
	l.totalDemand += next.Demand - rec.Demand
	next.begin(l.rule, l.totalDemand, l.integral)
	l.replaceForecast(&rec.Forecast, next)
}

// refund returns how many late reported tokens are covered by refill that overflowed after a
// node used them.
func (l *Ledger) refund(rec *record, tokens float64, age limit.Span) float64 {
	if tokens <= 0 || !l.rule.refill {
		return 0
	}
	overflow := l.overflow.total - rec.overflowSeen
	refill := l.rule.rate * seconds(age+minAgeOfRefund)
	return l.overflow.refund(min(tokens, overflow, refill), l.rule.rate, age, l.now)
}
