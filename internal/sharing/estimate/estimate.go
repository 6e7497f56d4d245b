package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Estimate is a node's view of a shared counter. The node decides by it, without asking the owner.
//
// The counter's decide.State contains the whole tokens that all nodes used. The Estimate has the
// rest, and the data for predictions:
//
//	tokens left = Params.Level(State) - uncharged
//
// Between two updates from the owner, Settle charges the predicted usage of the other nodes. For
// example, an update contains a level of 200 tokens, and a usage of 50 per second by the others.
// With a refill of 30 per second, 180 tokens are left one second later.
//
// A counter has no Estimate while the node's usage is within its leeway and the owner has sent
// no update. Start makes an Estimate. It is not safe for concurrent use.
//
// Invariants: after Settle, uncharged is from 0 to below 1. Used decreases only by refunds, and
// by tokens that the leeway covers. Without refunds, reported.Used is at most used.
type Estimate struct {
	// The other nodes, from the owner's last update. Rates are in tokens per second.
	othersRate        float64
	othersDemand      float64
	othersUnthrottled float64 // their usage if nothing were denied
	integral          float64 // admission integral, in seconds
	integralAtRequest float64 // the same at the last request
	updatedAt         limit.Instant
	timelyAt          limit.Instant // Window.At of the owner's last update that arrived in time, or 0

	uncharged float64       // tokens used by others that State does not contain yet
	settledAt limit.Instant // time up to which their usage is counted

	own          decide.State // usage of this node only, so that it never exceeds the limit alone
	requested    demandMeter
	admittedRate float64 // tokens per second at admittedAt, averaged over admittedRateTime
	admittedAt   limit.Instant
	probability  float64 // admission probability of the last request
	earned       float64 // credit from the last request, in tokens
	credit       float64 // tokens; at 1 the next request is admitted

	// contendedUntil is the time until which the client counts as above its limit. See countContention.
	contendedUntil limit.Instant

	used              int64         // tokens admitted here
	reported          Forecast      // the owner's forecast for this node, from the last report
	unreported        float64       // tokens that count against the leeway
	decayedAt         limit.Instant // time up to which unreported has decayed
	firstUnreportedAt limit.Instant // time of the first token that is not reported
	reportingUntil    limit.Instant // until then, the node reports instead of using its leeway
	preciseUntil      limit.Instant // until then, the owner wants every token reported

	started limit.Instant

	// After the counter moved to another owner, until that owner has answered.
	unreportedAtMove int64 // tokens that the old owner had not charged
	usedAtMove       int64 // value of used when the counter moved
	registering      bool
	raising          bool // it registers because of Counter.Raise

	// The small fields are in an order that needs no padding, because account.BytesPerShared must keep its released value.
	endsForecast  bool   // the next report ends the owner's prediction for this node
	mustReport    bool   // the next report is due
	others        uint16 // how many other nodes use the counter, by the owner's last update
	ownerAnswered bool
	needsCopy     bool // see Replicate
	ownMayReturn  bool // see ExpectReturn

	// These fields belong to the protocol.
	Backup     bool   // this is the backup's copy, so it is kept
	Generation uint16 // tells this Estimate from earlier ones of the same counter
	Seq        uint32 // orders the owner's updates
	Owner      OwnerRef
}

// OwnerRef is a counter's owner in one epoch of the membership view.
type OwnerRef struct {
	Node  int32
	Epoch uint32 // 0: the owner is not looked up yet
}

// Start makes e the Estimate of a counter that this node has used only within its leeway. Used
// is the number of tokens that it has not reported, and unreported how many of them still count
// against the leeway.
func (e *Estimate) Start(r *Rule, now limit.Instant, s decide.State, used int64, unreported float64, generation uint16) {
	own := s
	if used == 0 { // s contains only reported usage, and usage of others
		own = decide.State{}
	}
	used, age := r.tokensToReport(used, unreported)
	*e = Estimate{
		settledAt: now, own: own, probability: 1, admittedAt: now,
		used: used, unreported: unreported, decayedAt: now, firstUnreportedAt: now.Add(-age),
		mustReport: unreported >= r.leeway, started: now, Generation: generation,
		requested: demandMeter{price: float32(r.price)},
	}
}

// CountFirst adds the request that led to Start to the measured rates. Start has already counted
// its tokens.
func (e *Estimate) CountFirst(now limit.Instant, cost limit.Amount) {
	if cost > 0 {
		e.requested.observe(now, float64(cost))
		e.admittedRate = float64(cost) / admittedRateTime
	}
}

// IsFresh reports whether all counted tokens are recent, or were never reported.
func (e *Estimate) IsFresh(now limit.Instant) bool {
	return e.reported.At == 0 || now.Sub(e.started) < freshTime
}

// Settle charges the predicted usage of the other nodes until now, and returns the new state.
func (e *Estimate) Settle(p *decide.Params, r *Rule, s decide.State, now limit.Instant) decide.State {
	if now <= e.settledAt {
		return s
	}
	if r.lowRate { // the limit may have been higher at the last update
		e.othersUnthrottled = e.othersRate
	}
	last := e.settledAt
	if d := seconds(min(now, e.updatedAt.Add(Hold)).Sub(last)); d > 0 {
		admitted := d // the admission integral since then
		if e.othersDemand > 0 {
			admitted = r.admissionIntegral(e.level(p, r, s, last), e.steadyDemand(r, now)+e.othersDemand, e.othersUnthrottled, 0, d)
		}
		e.uncharged += e.othersUnthrottled * admitted
		e.integral += admitted
	}
	e.settledAt = now
	// Charge before the refill: tokens that others used at once did not overflow the bucket.
	s = chargeWhole(p, s, last, &e.uncharged)
	e.uncharged = dropOverflow(p, s, last, now, e.uncharged)
	return s
}

// dropOverflow returns what remains of a partial token after the refill between two times. State
// has only whole tokens, so a full bucket would not repay the partial one.
func dropOverflow(p *decide.Params, s decide.State, last, now limit.Instant, uncharged float64) float64 {
	switch {
	case uncharged <= 0 || p.IdleAt(s) > now:
		return uncharged
	case p.IsFixed() && p.IdleAt(p.Debit(s, last, 1)) > now: // it is the first usage of its window, or an overdraft
		return uncharged
	case p.Algorithm() != decide.Bucket: // the window of the token has ended
		return 0
	}
	refill := float64(p.Requests()) / seconds(p.Per()) * since(last, now)
	room := float64(p.Burst()) - p.Level(s, last)
	return max(0, uncharged-max(0, refill-room))
}

// chargeWhole moves the whole tokens of uncharged to the state. Negative ones are refunded. A refund of
// more tokens than were used fills the counter.
func chargeWhole(p *decide.Params, s decide.State, now limit.Instant, uncharged *float64) decide.State {
	n := math.Floor(*uncharged)
	if n == 0 {
		return s
	}
	*uncharged -= n
	if n < 0 {
		used := float64(p.Burst()) - p.Level(s, now)
		*uncharged = max(0, *uncharged-max(0, -n-used))
	}
	return p.Move(s, now, limit.Amount(n))
}

// level returns the tokens left in a settled state, with Rule.slack included.
func (e *Estimate) level(p *decide.Params, r *Rule, s decide.State, now limit.Instant) float64 {
	return r.level(p, s, now) - e.uncharged
}

// probabilityAt returns the admission probability of this node at a level.
func (e *Estimate) probabilityAt(r *Rule, level float64, now limit.Instant) float64 {
	probability, _ := e.admission(r, level, 1, now)
	return probability
}

// admission returns the admission probability at a level, and the credit that a request for so
// many tokens earns. The probability is 1 while the other nodes have no demand.
//
// While requests arrive steadily, credit accrues with time. The usage of the node then matches
// its forecast even if requests arrive at random. Otherwise credit accrues with each request. So
// does the credit that only a node with most of the demand has.
func (e *Estimate) admission(r *Rule, level, tokens float64, now limit.Instant) (probability, earned float64) {
	if e.othersDemand <= 0 || now.Sub(e.updatedAt) > Hold {
		return 1, 0
	}
	demand := e.steadyDemand(r, now)
	totalDemand := demand + e.othersDemand
	probability = r.probability(level, totalDemand, e.othersDemand/totalDemand)
	if !r.continuous || !e.requested.isSteady() {
		return probability, probability * tokens
	}
	common := r.probability(level, totalDemand, 1)
	admitted := e.integral - e.integralAtRequest
	if r.lowRate { // forecasts are constant, so there is no admission integral
		common = min(probability, r.rate/totalDemand)
		admitted = common * since(e.requested.last, now)
	}
	return probability, demand*admitted + (probability-common)*tokens
}

// steadyDemand returns the demand at this node, in tokens per second. While the measured demand
// agrees with the reported one, it returns the latter, which the other nodes use too.
func (e *Estimate) steadyDemand(r *Rule, now limit.Instant) float64 {
	measured := e.requested.rate(now)
	reported := e.reported.Demand
	if r.lowRate || !e.requested.isSteady() || measured <= reported*steadyDemandPart {
		return measured
	}
	if math.Abs(measured-reported) < max(steadyDemandTolerance*reported, demandSigmas*math.Sqrt(r.tokens(reported)/minPeriod)) {
		return reported
	}
	return measured
}

// Admits reports whether a request may use cost tokens of a settled state. A cost of 0 asks
// whether one token would be admitted. A refund, with a negative cost, is always admitted.
func (e *Estimate) Admits(p *decide.Params, r *Rule, s decide.State, now limit.Instant, cost limit.Amount) bool {
	e.probability = 1
	if cost < 0 {
		return true
	}
	if _, ok := p.Take(e.own, now, cost); !ok {
		return false
	}
	if p.ChargesAlways() {
		cost = 0 // one token is enough
	}
	tokens := float64(max(1, cost))
	level := e.level(p, r, s, now)
	if p.Slides() { // its count is rounded up already, so the part of a token would cost a whole one in each period
		level += e.uncharged
	}
	if level < tokens {
		return false
	}
	if !e.ownerAnswered && !r.AllowsFirst(p, e.own, now, cost) {
		e.mustReport = true // the owner's answer ends the restriction
		return false
	}
	if p.ChargesAlways() {
		return true // costs differ so much that a probability would not balance them
	}
	e.probability, e.earned = e.admission(r, level, tokens, now)
	return e.probability >= 1 || e.credit+e.earned >= 1
}

// Count counts a decided request. Call it after Admits, with the same cost.
func (e *Estimate) Count(p *decide.Params, r *Rule, now limit.Instant, cost limit.Amount, admitted bool) {
	if cost == 0 {
		return
	}
	if cost > 0 {
		e.countDemand(p, r, now, cost, admitted)
	}
	if !admitted {
		return
	}
	e.own = p.Move(e.own, now, cost)
	e.decayUnreported(r, now)
	if e.used == e.reported.Used {
		e.firstUnreportedAt = now
	}
	e.used += int64(cost)
	e.unreported += float64(cost)
	if cost > 0 {
		e.admittedRate = e.currentAdmittedRate(now) + float64(cost)/admittedRateTime
		e.admittedAt = now
	}
}

// CountEarlier counts tokens that clients used before a restart. They say nothing about the present
// demand.
func (e *Estimate) CountEarlier(p *decide.Params, now limit.Instant, cost limit.Amount) {
	e.own = p.Move(e.own, now, cost)
	e.used += int64(cost)
	e.unreported += float64(cost)
}

// countDemand updates the credit and the demand after a request.
func (e *Estimate) countDemand(p *decide.Params, r *Rule, now limit.Instant, cost limit.Amount, admitted bool) {
	e.integralAtRequest = e.integral
	e.requested.price = float32(r.price)
	if e.probability < 1 {
		e.credit += e.earned
		if admitted {
			e.credit -= float64(cost)
		}
		e.credit = min(e.credit, r.tokens(maxCredit)/(1-e.probability))
	}
	if cost <= p.Burst() || p.ChargesAlways() { // otherwise it is never admitted, so others need not leave room for it
		e.requested.observe(now, float64(cost))
		e.countContention(r, now, admitted)
	}
}

// countContention moves contendedUntil after a request.
//
// A bucket denies only a client that has exceeded its rate. A window also denies one below its rate whose calls arrive
// unevenly, and forecasts would cause further denials. So for a window, admitted requests make up for denied ones, unless the
// demand is far above the rate.
func (e *Estimate) countContention(r *Rule, now limit.Instant, admitted bool) {
	earliest := now.Add(-denialTime)
	switch {
	case !admitted:
		e.contendedUntil = min(max(e.contendedUntil, earliest).Add(denialTime), now.Add(contendedTime))
	case !r.refill && !e.isOverloaded(r, now):
		e.contendedUntil = max(e.contendedUntil.Add(-admissionTime), earliest)
	}
}

// isOverloaded reports whether the demand at all nodes is far above the rate.
func (e *Estimate) isOverloaded(r *Rule, now limit.Instant) bool {
	return e.requested.rate(now)+e.othersDemand > clearOverload*r.rate
}

// HasDemand reports whether this node has admitted a request since ForgetDemand.
func (e *Estimate) HasDemand() bool { return e.admittedRate > 0 }

// ForgetDemand keeps the requests so far out of forecasts. A high cost of the last one still makes its report urgent, so that
// a refund at another node does not overtake it.
func (e *Estimate) ForgetDemand(now limit.Instant, lastCost limit.Amount) {
	e.requested = demandMeter{price: e.requested.price}
	if lastCost > 1 {
		e.requested.observe(now, float64(lastCost))
	}
	e.admittedRate = 0
	e.contendedUntil = 0
}

// currentAdmittedRate returns the average of admitted tokens per second.
func (e *Estimate) currentAdmittedRate(now limit.Instant) float64 {
	return e.admittedRate * decay(since(e.admittedAt, now), admittedRateTime)
}

// decayUnreported subtracts from the unreported tokens what the leeway covers.
func (e *Estimate) decayUnreported(r *Rule, now limit.Instant) {
	if e.unreported > 0 {
		e.unreported = max(0, e.unreported-r.leewayRate*since(e.decayedAt, now))
	}
	e.decayedAt = now
	if r.leewayRate > 0 && e.used > e.reported.Used && e.isSilent(now) {
		tokens, age := r.tokensToReport(e.used-e.reported.Used, e.unreported)
		e.used = e.reported.Used + tokens
		e.firstUnreportedAt = max(e.firstUnreportedAt, now.Add(-age))
	}
}

// Rescale converts e to changed parameters of the limit.
func (e *Estimate) Rescale(now limit.Instant, from, to *decide.Params) {
	e.own = decide.Rescale(e.own, now, from, to)
}

// Receive applies an update from the owner to a settled state, and returns the new state. The new
// level is the owner's, less the tokens of this node that the owner has not charged yet.
func (e *Estimate) Receive(p *decide.Params, r *Rule, s decide.State, now limit.Instant, u *Update) decide.State {
	e.decayUnreported(r, now)
	e.Backup = e.Backup || u.Backup
	if e.registering && u.Seen < min(e.usedAtMove, e.used) { // the owner remembers this node from before its last absence
		stranger := *u
		stranger.KnowsNode = false
		u = &stranger
	}
	e.registering = e.registering && !u.KnowsNode
	e.raising = e.raising && e.registering
	e.predictOthers(r, u, now)
	e.updatedAt = now
	e.ownerAnswered = true
	if u.Precise {
		usedLeeway := e.isSilent(now) && e.HasUnreported(now)
		e.mustReport = e.mustReport || usedLeeway
		e.preciseUntil = now.Add(reportingTime)
		e.reportingUntil = max(e.reportingUntil, e.preciseUntil)
	}
	unknown := float64(e.used - u.Seen)
	if !u.KnowsNode {
		unknown = max(0, float64(e.used)-e.reported.usedAt(now, e.integral))
	}
	s, level := e.applyWindow(p, s, u, now)
	level = max(level-unknown, r.lowestLevel(level))
	if u.KnowsNode && !e.isOwnFinal(r) {
		e.noteRefunds(p, now, level)
	}
	e.uncharged = p.Level(s, now) - min(level, r.burst)
	return chargeWhole(p, s, now, &e.uncharged)
}

// noteRefunds lowers this node's own usage if the whole pool has used less. Other nodes have then refunded its tokens,
// for example when they settled its reservations. An owner that has lost counts sends the same update, so it is believed too.
func (e *Estimate) noteRefunds(p *decide.Params, now limit.Instant, level float64) {
	if refunded := level - p.Level(e.own, now) - ownErrorPart*float64(p.Burst()); refunded >= 1 {
		e.own = p.Move(e.own, now, -limit.Amount(refunded))
	}
}

// ExpectReturn notes that this node's own usage has tokens that a settlement at another node may return.
func ExpectReturn(e *Estimate) { e.ownMayReturn = true }

// isOwnFinal reports whether no other node can return tokens of this node's own usage.
func (e *Estimate) isOwnFinal(r *Rule) bool { return r.noRefunds && !e.ownMayReturn }

// OwnerHasForgotten reports whether the level of a settled counter lacks some of this node's own usage. Keep its Estimate then,
// even if it is Idle, because nothing else remembers those tokens.
func OwnerHasForgotten(c *Counter, now limit.Instant) bool {
	missing := c.Params.Level(*c.State, now) - c.Params.Level(c.Estimate.own, now)
	return c.Estimate.isOwnFinal(c.Rule) && missing >= max(1, ownErrorPart*float64(c.Params.Burst()))
}

// predictOthers starts the prediction of the other nodes from an update. It also moves this
// node's own forecast to the usage that the owner predicts now.
func (e *Estimate) predictOthers(r *Rule, u *Update, now limit.Instant) {
	probability := 1.0
	if u.Demand > 0 {
		probability = r.commonProbability(u.Level+r.slack, u.Demand+e.reported.Demand)
	}
	e.othersRate = u.Rate
	e.othersDemand = u.Demand
	e.others = uint16(min(max(0, u.Others), math.MaxUint16))
	e.othersUnthrottled = r.unthrottledRate(u, probability)

	ownerHasReport := u.KnowsNode && since(e.reported.At, now) > answerHops*r.hopTime
	if ownerHasReport && e.reported.proportional {
		seen := float64(u.Seen) + halfToken - float64(e.reported.Used) // the owner rounds Seen down
		e.reported.integral = e.integral - seen/e.reported.Demand - r.hopTime*probability
	}
}

// isSilent reports whether the owner predicts no usage of this node, and the node need not report
// usage within its leeway.
func (e *Estimate) isSilent(now limit.Instant) bool {
	if now < e.reportingUntil {
		return false
	}
	return !e.reported.active() || now.Sub(e.reported.At) > Hold
}

// HasUnreported reports whether the owner's prediction for this node is wrong by a token.
func (e *Estimate) HasUnreported(now limit.Instant) bool {
	return math.Abs(float64(e.used)-e.reported.usedAt(now, e.integral)) >= halfToken
}

// Idle reports whether e can be deleted without an effect: the owner predicts nothing for this
// node, and this node predicts nothing for the others.
func (e *Estimate) Idle(now limit.Instant) bool {
	othersWereIdle := e.othersRate == 0 && e.othersDemand == 0
	updateExpired := now.Sub(e.updatedAt) > Hold
	predictsNothing := othersWereIdle || updateExpired
	return e.isSilent(now) && !e.mustReport && !e.Backup && predictsNothing
}

// Uncharged returns the partial token, below 1, that others used and a settled state does not
// contain. Charge it when e is deleted.
func (e *Estimate) Uncharged() float64 { return max(0, e.uncharged) }

// Unreported returns the tokens that were never reported, and how many of them still count
// against the leeway. Keep both when e is deleted.
func (e *Estimate) Unreported() (used int64, unreported float64) {
	return max(0, e.used-e.reported.Used), e.unreported
}

// ReportAgain makes the next report due, because the last one may be lost.
func (e *Estimate) ReportAgain() { e.mustReport = true }

// Replicate makes sure that a second node learns of the tokens so far at once, so that they survive a crash of this one. It has
// no effect while the owner predicts this node's usage: single requests hardly matter then.
//
// It is not a method, because package share would export it.
func Replicate(e *Estimate) {
	if !e.reported.active() {
		e.mustReport = true
		e.needsCopy = true
	}
}
