package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Rule has what the nodes of a pool compute in advance for one limit: its rate, its tolerances
// and its times. They depend on the limit's Params, the size of the pool and the delay between
// nodes. All nodes compute the same Rule, so they reach the same decisions.
//
// A Rule is immutable; make one with NewRule. The zero Rule is for a node without a pool. Such
// a node shares nothing.
type Rule struct {
	nodes      float64 // size of the pool, at least 2; 0 without a pool
	rate       float64 // refill in tokens per second, averaged over the limit's period
	burst      float64 // tokens of a full counter
	continuous bool    // refill is continuous, as in a token bucket or a sliding window
	refill     bool    // refill does not depend on usage, and overflows a full bucket

	slack float64 // tokens by which a small burst may be exceeded
	full  float64 // burst + slack

	targetLevel    float64 // level at which nodes admit exactly the refill, in tokens
	settleTime     float64 // time to return to the target level, in seconds
	fastSettleTime float64 // the same from a high level
	hopTime        float64 // time from one node to another, in seconds

	maxOverdraft float64 // tokens; a deeper overdraft is forgiven
	leewayRate   float64 // tokens per second that one node may use without reporting them
	leeway       float64 // unreported tokens from which a node has to report
	withheld     float64 // tokens that a node leaves for others until the owner has answered

	lowRate   bool // less than one token of refill in correctionTime
	approved  bool // see Approved
	known     bool // see ByKnownUsage
	noRefunds bool // see WithoutRefunds
	heartbeat limit.Span

	price float64 // see NewPricedRule
}

// NewRule returns the Rule of a limit in a pool. Delay is the time until an event at one node
// has its effect at the others. With cautious, a node grants a new client only its share of the
// burst until the owner has answered, and at least one token.
func NewRule(p *decide.Params, nodes int, delay limit.Span, cautious bool) Rule {
	return NewPricedRule(p, nodes, delay, cautious, 1)
}

// NewPricedRule is NewRule for a counter from which each token of a request takes a price, see package
// fair. The constants that count tokens then count prices. Otherwise each request would look like a
// flood, and cause many messages. Nodes may differ about the price for a moment.
func NewPricedRule(p *decide.Params, nodes int, delay limit.Span, cautious bool, price float64) Rule {
	if nodes < 2 {
		return Rule{}
	}
	r := Rule{
		nodes:      float64(nodes),
		price:      max(1, price),
		rate:       float64(p.Requests()) / seconds(p.Per()),
		burst:      float64(p.Burst()),
		continuous: p.Algorithm() == decide.Bucket || p.Algorithm() == decide.Sliding,
		refill:     p.Algorithm() == decide.Bucket,
	}
	r.lowRate = r.rate*correctionTime < r.tokens(1)
	r.heartbeat = min(max(heartbeat, limit.Span(r.tokens(heartbeatTokens)/r.rate*float64(limit.Second))), maxHeartbeat)
	r.setLevels(seconds(delay))
	if p.ChargesAlways() {
		r.maxOverdraft = maxDebt
	}
	r.setLeeway()
	if cautious {
		r.withheld = r.burst - max(1, math.Floor(r.burst/r.nodes))
		r.leeway = halfToken // report the first token
	}
	return r
}

// tokens converts a constant that counts tokens to the unit of the counter.
func (r *Rule) tokens(n float64) float64 {
	if r.price > 1 {
		return n * r.price
	}
	return n
}

// setLevels computes the levels that nodes aim at, and how fast they return to them.
func (r *Rule) setLevels(delay float64) {
	if r.refill {
		r.slack = max(0, r.rate*smallestBurst*delay-r.burst)
	}
	r.full = r.burst + r.slack
	r.fastSettleTime = fastSettleDelays * delay
	r.settleTime = max(correctionTime, r.fastSettleTime)
	if r.continuous {
		r.targetLevel = min(maxTargetPart*r.full, targetTime*r.rate)
	}
	r.hopTime = hopDelays * delay
	r.maxOverdraft = max(r.burst, r.rate, min((r.nodes-1)*r.burst, r.rate*maxRepayTime))
}

// setLeeway computes what each node may use without reporting it. A window has no leeway
// per second, because it gets nothing back before it ends.
func (r *Rule) setLeeway() {
	r.leeway = max(r.tokens(halfToken), leewayBurstPart*r.burst/r.nodes)
	if !r.refill {
		return
	}
	r.leewayRate = leewayRatePart * r.rate / r.nodes
	if r.burst >= r.tokens(largeBurstPerNode)*r.nodes {
		r.leeway = max(r.leeway, min(r.tokens(largeBurstLeeway), largeBurstLeewayPart*r.burst/r.nodes))
	}
}

// IsStored reports whether the counters of a limit go to storage. A restart takes seconds, so one that refills within a
// minute need not.
func IsStored(p *decide.Params) bool {
	if p.Algorithm() != decide.Bucket {
		return p.Per() >= limit.Minute
	}
	return float64(p.Per())*float64(p.Burst()) >= float64(limit.Minute)*float64(p.Requests())
}

// Leaving returns the Rule of a node that is about to stop. It reports every token, because it
// cannot report them later.
func (r Rule) Leaving() Rule {
	r.leeway = halfToken
	return r
}

// Approved returns the Rule of a limit whose requests the owner approves. The leeway cannot exceed such a limit, so the owner
// need not measure the pace of the nodes. It is not a method, because package share would export it.
func Approved(r Rule) Rule {
	r.approved = true
	return r
}

// ByKnownUsage returns the Rule of a limit that denies only for usage that nodes know of, however fast it is. See view.predicts.
// It is not a method, because package share would export it.
func ByKnownUsage(r Rule) Rule {
	r.known = true
	return r
}

// WithoutRefunds returns the Rule of a limit that refuses refunds, so that only the tokens of reservations can return early.
func WithoutRefunds(r Rule) Rule {
	r.noRefunds = true
	return r
}

// Alone reports whether there is no pool, so that nothing is shared.
func (r *Rule) Alone() bool { return r.nodes == 0 }

// probability returns the admission probability, from 0 to 1, at a level and a total demand in
// tokens per second:
//
//	p = (refill + excess/settleTime) / totalDemand
//
// The excess is the level minus the target level. For example, a limit of 1000 per second with a
// total demand of 5000 has p = 0.2 at the target level. With 10 tokens more, the nodes admit 100
// more per second, and p = 0.22. Nodes use up a large excess faster: the part above highLevelTime
// of refill is divided by fastSettleTime too.
//
// Elsewhere is the part of the demand at other nodes, above 0. It changes the result only for
// a node with more than half of the demand. That node also uses what the others leave.
func (r *Rule) probability(level, totalDemand, elsewhere float64) float64 {
	othersPart := min(1, 2*elsewhere)
	excess := level - othersPart*r.targetLevel
	rate := excess / (r.settleTime * othersPart)
	if r.continuous {
		rate += r.rate
	}
	if high := r.rate * highLevelTime; excess > high {
		rate += (excess - high) / (r.fastSettleTime * othersPart)
	}
	return min(max(rate/totalDemand, 0), 1)
}

// DecayUnreported returns how many unreported tokens still count after some time. The leeway
// per second is subtracted.
func (r *Rule) DecayUnreported(unreported float32, passed limit.Span) float32 {
	return max(0, unreported-float32(r.leewayRate*max(0, seconds(passed))))
}

// DecayTime returns after what time no unreported token counts any more, at most 11 days. It is 0
// if they never decay.
func (r *Rule) DecayTime(unreported float32) limit.Span {
	if r.leewayRate == 0 {
		return 0
	}
	const most = 1e6 // seconds; a Span would overflow after 292 years
	return limit.Span(min(float64(unreported)/r.leewayRate, most) * float64(limit.Second))
}

// tokensToReport returns how many of the tokens used since the last report the next one contains,
// and how old the first of them is. Unreported is the number that still counts after the decay.
//
// The report also contains what decayed in the last half second. The bucket may not have been full
// then, so that usage may be missing. Only the owner knows, and refunds it if the bucket was full.
func (r *Rule) tokensToReport(used int64, unreported float64) (tokens int64, age limit.Span) {
	if r.leewayRate == 0 || unreported == 0 {
		return min(used, int64(math.Ceil(unreported))), 0
	}
	decayed := max(0, min(float64(used)-unreported, r.leewayRate*seconds(overflowRecentTime)))
	return int64(math.Ceil(unreported + decayed)), limit.Span(decayed / r.leewayRate * float64(limit.Second))
}

// preciseBelow returns the level below which all nodes report every token.
func (r *Rule) preciseBelow() float64 {
	return r.full * min(max(minPrecisePart, 1-r.tokens(preciseTokens)/r.full), maxPrecisePart)
}

// IsLow reports whether a counter is so near its limit that the node may not use its leeway.
func (r *Rule) IsLow(p *decide.Params, s decide.State, now limit.Instant) bool {
	return r.level(p, s, now) < r.preciseBelow()
}

// MustReport reports whether a node has to report, with so many unreported tokens.
func (r *Rule) MustReport(unreported float32) bool { return float64(unreported) >= r.leeway }

// AllowsFirst reports whether a node may grant cost tokens to a client before the owner has
// answered. State s has what this node granted before.
func (r *Rule) AllowsFirst(p *decide.Params, s decide.State, now limit.Instant, cost limit.Amount) bool {
	if p.ChargesAlways() {
		cost = min(cost, 1)
	}
	return r.withheld == 0 || cost < 0 || p.Level(s, now)-r.withheld >= float64(max(1, cost))
}

// batchingDelay returns how long a message may wait for others in the same frame. An urgent one
// waits only if hardly any request is expected meanwhile. A limit with a low rate needs an even
// lower demand, because one token too many is much for it.
func (r *Rule) batchingDelay(urgent bool, demand float64) limit.Span {
	if !urgent {
		return RoutineDelay
	}
	rare := r.rarelyRequested(demand)
	if rare && r.lowRate {
		rare = demand*seconds(rareDelay) < r.tokens(rareTokensLowRate)
	}
	if rare && r.withheld == 0 {
		return rareDelay
	}
	return 0
}

// rarelyRequested reports whether clients request less than rareTokens in rareDelay.
func (r *Rule) rarelyRequested(demand float64) bool {
	return demand*seconds(rareDelay) < r.tokens(rareTokens)
}

// margin returns by how many tokens the forecast of one node may be wrong, at a level and with so
// many active nodes. The errors of the nodes are independent, so their sum grows with the square
// root of their number.
func (r *Rule) margin(level, nodes float64) float64 {
	if r.lowRate {
		return r.tokens(halfToken)
	}
	part := tolerance
	if !r.continuous {
		part = windowTolerance
	}
	least := float64(minMargin)
	if !r.refill { // the errors of all nodes must stay within one request for each
		least = halfToken
	}
	return max(r.tokens(least), part*max(level, r.rate*correctionTime)/math.Sqrt(nodes))
}

// farMargin returns the margin of a counter that cannot come near its limit soon.
func (r *Rule) farMargin(level, nodes float64) float64 {
	return r.margin(level, nodes) * coarseTolerance / tolerance
}

// level returns the tokens that are left, with fractions and the slack. An overdraft is negative.
func (r *Rule) level(p *decide.Params, s decide.State, now limit.Instant) float64 {
	return p.Level(s, now) + r.slack
}

// lowestLevel returns the lowest level that a counter may have, if a message contains the given
// one. Only a sliding window may be lower than maxOverdraft: after its limit was lowered, it
// still counts all earlier usage until that is too old.
func (r *Rule) lowestLevel(level float64) float64 {
	if r.continuous && !r.refill {
		return min(-r.maxOverdraft, level)
	}
	return -r.maxOverdraft
}

func seconds(d limit.Span) float64 { return float64(d) / float64(limit.Second) }

// since returns the seconds from t to now, never negative.
func since(t, now limit.Instant) float64 { return max(0, seconds(now.Sub(t))) }

// decay returns the part that is left after d seconds of exponential decay.
func decay(d, timeConstant float64) float64 { return math.Exp(-d / timeConstant) }
