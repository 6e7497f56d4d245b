package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Report is a message from a node to the owner of a counter. It has the node's total usage, so it
// replaces all earlier reports of the node. It may arrive twice, and the next one makes up for a
// lost one.
type Report struct {
	Used   int64   // tokens used in this generation
	Rate   float64 // tokens per second that the owner should predict
	Demand float64 // tokens per second requested

	Level float64 // the node's own estimate of the level; the owner corrects it if it is wrong

	// Age is the time since the first token that is new in Used. The owner refunds refill that
	// overflowed the bucket during it.
	Age limit.Span

	Generation uint16 // start of the counter on this node; Used begins at 0 in each
	Fresh      bool   // all of Used is less than a second old, or was never reported

	// Register means that the node has a new owner for the counter, which is the receiver.
	// OthersRate and OthersDemand are then its estimate of the other nodes. Unreported is the
	// usage that the old owner did not know of.
	Register                 bool
	OthersRate, OthersDemand float64
	Unreported               int64

	// HandOver means that this is not a node's report: the other fields carry a [HandOver].
	// Use [HandOverIn] to read them.
	HandOver bool

	// Window is that of Level if Register is set. Otherwise it has the time of the last token. A first or
	// repeated report, or one near the limit, has all tokens that the node has admitted in the window.
	Window Window

	// Raise is a Register whose Level counts even after a hand-over, if it is lower. See Counter.Raise.
	Raise bool
}

// Report makes the report of a settled counter. It assumes that the report is sent.
func (c *Counter) Report(now limit.Instant) Report {
	v := c.view(now)
	rep := Report{Used: v.used, Level: v.level - v.rule.slack, Generation: v.Generation, Fresh: v.IsFresh(now)}
	if !v.endsForecast && v.predicts() {
		rep.Rate = Round(v.rateToReport())
		if demand := v.demandToReport(); v.soon && v.isDemandRelevant(demand) {
			rep.Demand = Round(demand)
		}
	}
	if v.used != v.reported.Used {
		rep.Age = max(0, now.Sub(v.firstUnreportedAt))
	}
	if v.used > v.reported.Used && !v.rule.refill {
		rep.Window.At = v.admittedAt
		if v.near && c.Params.Slides() && !v.reported.active() { // it may overtake the repetition of a lost report
			rep.Window = windowOf(c.Params, v.own, v.admittedAt)
		}
	}
	ownerMayLackOldTokens := !v.ownerAnswered || v.mustReport
	if ownerMayLackOldTokens && !v.reported.active() {
		switch own := windowOf(c.Params, v.own, now); {
		case own.State == [3]uint64{}:
		case c.Params.Used(v.own, now) == 0: // they have all left the window
			rep.Window = Window{At: v.admittedAt}
		default:
			rep.Window = own
		}
	}
	if v.registering {
		rep.Unreported = max(0, v.unreportedAtMove+v.used-v.usedAtMove)
		rep.Register = true
		rep.OthersRate = Round(v.othersRate)
		rep.OthersDemand = Round(v.othersDemand)
		rep.Window = windowOf(c.Params, *c.State, now)
		rep.Raise = v.raising
	}
	v.markReported(&rep)
	return rep
}

// Register makes a report for a new owner. All reports register until that owner has answered,
// because this one may be lost.
func (c *Counter) Register(now limit.Instant) Report {
	c.Estimate.register(now)
	return c.Report(now)
}

// Raise takes a state that was counted in another way, if more of it is used. The node registers with the owner, which
// keeps the lowest level. So any number of nodes may raise the same counter.
func (c *Counter) Raise(now limit.Instant, s decide.State) {
	c.Settle(now)
	if c.Params.Level(s, now) < c.Params.Level(*c.State, now) {
		*c.State = s
		c.Estimate.raising = true
		c.Estimate.register(now)
		c.Estimate.ReportAgain()
	}
}

func (e *Estimate) register(now limit.Instant) {
	if !e.registering {
		e.registering = true
		e.usedAtMove = e.used
		e.timelyAt = 0 // the next owner has another clock
		e.unreportedAtMove = max(0, int64(math.Round(float64(e.used)-e.reported.usedAt(now, e.integral))))
	}
}

// demandToReport returns the demand that the other nodes should use, in tokens per second. While
// a change may be random, each report contains only a part of it.
func (v *view) demandToReport() float64 {
	measured := v.requested.rate(v.now)
	steady := v.steadyDemand(v.rule, v.now)
	return steady + (measured-steady)*demandStep
}

// rateToReport returns the usage that the owner should predict if it cannot predict from the
// demand, in tokens per second.
//
// A node admits slightly more or less than its part of the refill while it corrects the level. It
// does not report that: the correction ends soon, and the others would compensate for it later.
func (v *view) rateToReport() float64 {
	demand := v.steadyDemand(v.rule, v.now)
	rate := v.currentAdmittedRate(v.now)
	pause := seconds(v.now.Sub(v.admittedAt) - lateRequestTime)
	uncertain := rate*admittedRateTime < v.requested.tokensOfRequests(admittedRateRequests) || rate*pause > v.rule.tokens(admittedRatePause)
	demandIsReliable := v.requested.isReliable() && !v.rule.lowRate && v.level >= v.rule.tokens(1)
	fairRate := v.rule.rate * demand / max(demand+v.othersDemand, roundingError)
	demandPredictsBetter := uncertain || v.admitted >= 1
	switch {
	case demandIsReliable && demandPredictsBetter:
		return demand * v.admitted
	case uncertain:
		return 0
	case v.rule.continuous && math.Abs(rate-fairRate) < fairRate*fairRateTolerance:
		return fairRate
	}
	return rate
}

// markReported starts the forecast that the owner starts when it receives the report.
func (v *view) markReported(rep *Report) {
	v.reported = Forecast{Used: rep.Used, Rate: rep.Rate, Demand: rep.Demand, At: v.now}
	v.reported.begin(v.rule, rep.Demand+v.othersDemand, v.integral)
	v.unreported = 0
	v.decayedAt = v.now
	v.mustReport = false
	if v.near && !v.endsForecast {
		v.reportingUntil = max(v.reportingUntil, v.now.Add(reportingTime))
	}
	v.endsForecast = false
}

// BatchingDelay returns how long the report of a settled counter may wait for others in the same
// frame.
func (c *Counter) BatchingDelay(now limit.Instant) limit.Span {
	v := c.view(now)
	return v.rule.batchingDelay(v.isUrgent(), v.requested.rate(now)+v.othersDemand)
}

// isUrgent reports whether the next report may change decisions of other nodes.
func (v *view) isUrgent() bool {
	return v.soon || v.rule.withheld > 0
}

// Round returns the nearest rate that a frame can contain: 24 bits of a float32, which is exact to
// 1 part in 65,000.
func Round(rate float64) float64 {
	bits := math.Float32bits(float32(max(0, rate)))
	return float64(math.Float32frombits((bits + 0x80) &^ 0xff))
}
