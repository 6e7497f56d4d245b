package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// All constants that influence speed, traffic or accuracy. Each comment gives the reason for
// the value, and what happens when it is larger or smaller.

// Leases and requests.
const (
	// Term is how long a lease lasts after the Ask that it answers. Larger: the tokens of a
	// crashed node are missing for longer. Smaller than 250 ms: leases end before the sweep has
	// returned their unused tokens.
	Term = limit.Second

	// lapseTime is how long the tokens of a lease that ended without a report count beside the record.
	// Larger: a client lacks them for longer. Smaller: the owner may not have noticed yet that the node is cut
	// off, and grants tokens that the node has used.
	lapseTime = 1500 * limit.Millisecond

	// earlyCellTime applies when a new policy gives a limit records. A node may get that policy this much earlier than the
	// owner without its tokens counting twice. Larger than the second that record.Node.Raise looks back: the tokens may not
	// count at all.
	earlyCellTime = 900 * limit.Millisecond

	// clockMargin is a divisor: the node that holds a lease ends it 1/100 of its term early, because clocks run at different
	// speeds. Larger: a smaller difference in speed is tolerated. Smaller: leases are shorter.
	clockMargin = 100

	// largeCostPart: a node reports at once a cost above 1/6 of the burst. Larger: more frames, and more tokens are leased ahead.
	// Smaller: an owner whose counter is full drops larger refunds, if they arrive before their charge.
	largeCostPart = 6

	// maxSkew is the largest difference between two clocks at which leased tokens still count in the owner's window. It must be
	// at most half of the shortest window that is long or has rate.from, or a node could not tell which window a Grant means.
	maxSkew = 30 * limit.Second

	// Patience is how long a request may wait for the owner's answer. Without an answer it is
	// denied, because admitting it could exceed the limit. 50 ms leave time for two more Asks.
	// Larger: callers wait longer for a slow owner. Smaller: one lost frame denies requests.
	Patience = 50 * limit.Millisecond

	// maxDenial is the longest time for which a node denies without asking again. Larger: it
	// denies although other nodes have returned tokens. Smaller: more Asks for used-up
	// counters.
	maxDenial = limit.Second

	// doubtsAfterRaise is how many denials are short after a client's burst has grown, because the owner may get the new policy
	// some seconds later. Larger: more Asks for counters that are used up anyway. Smaller: a denial outlasts the old policy.
	doubtsAfterRaise = 100

	// scarceDenial is how long a busy node denies without waiting for the owner, while the
	// total demand exceeds the refill. Each grant starts this time again. Larger: nodes deny
	// for longer after the demand fell, if grants are lost. Smaller than maxAskInterval:
	// requests wait for tokens that the owner does not have.
	scarceDenial = Term / 2

	// tightTime is the refill that a burst must cover, beyond one token, for the owner to lease ahead. Larger: more messages, and
	// a flood is shared less evenly between the nodes. Smaller: buckets just above it lose more of their rate.
	tightTime = 15 * limit.Millisecond

	// reportTime is how far the owner may backdate the tokens of a tight bucket, see timeOfUse. Larger: two requests can pass
	// closer together if the first has waited that long. Smaller: on a busy machine such a bucket loses refill.
	reportTime = 20 * limit.Millisecond

	// minDenial is the shortest denial, and the shortest time after which a client should
	// retry. The requests that waited for an answer see it within this time. Larger: tokens are
	// given out later. Smaller: these requests ask again at once.
	minDenial = limit.Millisecond
)

// Recalls, see recall.go.
const (
	// recallTime is the longest time for which requests wait for recalled tokens. Their own timeouts are shorter, unless the
	// pool is busy. Larger: a crashed node delays denials for longer. Smaller: a busy node answers too late, and requests are
	// denied.
	recallTime = 250 * limit.Millisecond

	// crowdRecallTime replaces recallTime if more requests are waiting than the recalled tokens could serve. Larger: a flood
	// piles up behind a node that does not answer. Smaller: a client that is just above its limit does not get the tokens that a
	// slow node holds.
	crowdRecallTime = Patience / 2

	// recallPause is how long the owner leases nothing ahead after a recall has begun. It must be above recallTime. Larger:
	// more requests wait for the owner. Smaller: the end of one burst needs several recalls.
	recallPause = recallTime + Patience

	// usedUpFraction: a denial makes a counter contended if less than 1/20 of its burst is unused. Larger: a flood of expensive
	// requests causes more recalls. Smaller: after one expensive request is denied, more of the client's cheap requests are
	// denied too.
	usedUpFraction = 20

	// deferral is the Deny of a Grant that defers the decision. It is the shortest time that a frame can carry.
	deferral = microsecond

	// quickDeferrals is how many deferrals in a row a node responds to by asking again at once. After that, it asks once per
	// round. Larger: more frames if a node does not answer its Recall. Smaller: requests wait longer.
	quickDeferrals = 4

	// contendedTime is how long a counter is contended after a denial. Larger: a client that has exceeded its limit can be
	// denied within it for longer. Smaller: more recalls for a greedy client.
	contendedTime = limit.Second
)

// Long leases, see long.go.
const (
	// longTerm is how long a long lease lasts. Larger: tokens lie at a node for longer after its client has left.
	// Smaller: more requests wait for the owner.
	longTerm = 10 * limit.Second

	// The tokens that nodes report late, such as those of long leases, are at most 1/25 of the burst. A small bucket allows
	// 1/16 of it, up to smallLateTokens. More tokens: a client that suddenly sends its whole burst lacks more of it. Fewer:
	// fewer limits get long leases, and they run out sooner.
	lateFraction, smallLateFraction, smallLateTokens = 25, 16, 6

	// farFraction: a client is far below its limit while at most 1/4 of the burst is used or leased. Larger: fewer
	// clients get long leases. Smaller: tokens lie at other nodes when a client reaches its limit.
	farFraction = 4

	// maxLongRefill is the longest time in which a bucket with long leases refills. Larger: the tokens of a crashed
	// node are missing for longer. Smaller: fewer limits get long leases.
	maxLongRefill = limit.Minute

	// longRoomFraction: nodes grant and accept long leases while their store is at most 1/4 full, because such
	// counters cannot be evicted. Larger: fewer clients get them. Smaller: a flood finds less room.
	longRoomFraction = 4

	// maxLongLeases is the number of long leases in one shard, and longReturns is how many of them one sweep returns.
	// After a change of the pool, all are back within 3.2 s. More returns: they fill the askWindow, and requests wait.
	maxLongLeases, longReturns = 1024, 32
)

// Asking the owner.
const (
	// asksPerBurst is how often a busy node asks while a bucket refills its burst. Larger: more
	// frames. Smaller: tokens wait too long at the owner, and a full bucket loses refill.
	asksPerBurst = 4

	// asksPerSlidingWindow is how often a busy node asks in one sliding window. Tokens count
	// from when the owner receives the report, so they leave the window up to 1 % later.
	// Larger: more frames. Smaller: tokens leave the window even later.
	asksPerSlidingWindow = 100

	// edgeTime is how long before the end of a sub-window a node reports in each round. Larger: more frames. Smaller: the
	// last report arrives in the next sub-window, and its tokens leave the window a third of the period late.
	edgeTime = 3 * Interval

	// minAskInterval and maxAskInterval bound the time between two Asks of a busy node. Larger:
	// the owner learns later what was used, and small bursts lose refill. Smaller: more frames.
	minAskInterval, maxAskInterval = 5 * limit.Millisecond, 50 * limit.Millisecond

	// prefetchAsks is the number of ask intervals for which a node gets tokens ahead. Larger:
	// more tokens lie unused at nodes. Smaller: nodes run out before the next grant arrives.
	prefetchAsks = 2

	// reportFraction makes a node ask early when its unreported tokens exceed 1/4 of its equal
	// share of the burst: leased tokens leave less room for refill. Larger: more frames.
	// Smaller: small bursts lose refill.
	reportFraction = 4

	// earlyAsks is the number of early Asks that fit into one ask interval. Larger: more
	// frames. Smaller: an early Ask comes hardly before the next regular one.
	earlyAsks = 4

	// firstRetry is how long a node waits for an answer before it asks again. The time doubles
	// with each attempt, up to maxAskInterval. Larger: a lost frame delays requests for longer.
	// Smaller than a round trip: every Ask is sent twice. Above Interval: one lost frame takes
	// longer than the 20 ms that Envoy waits by default.
	firstRetry = Interval

	// maxAttempts is where counting attempts ends: the time has reached maxAskInterval by then.
	maxAttempts = 8

	// silentAfter is how long an owner may leave Asks unanswered before it counts as
	// unreachable. Then OnUnreachable decides. Larger: clients are denied for longer when an
	// owner crashes. Smaller: a freeze of the owner makes nodes decide standalone, which may
	// exceed the limit.
	silentAfter = 500 * limit.Millisecond

	// unneededAfter is how long a node waits for a peer after the last holder has stopped asking it. Larger than
	// silentAfter: a former owner counts as unreachable. Smaller: a round with very many Asks may not get to those
	// for a crashed owner in this time, so requests wait for that owner again.
	unneededAfter = 2 * maxAskInterval

	// promptTime is how long after an Ask the driver reads each frame at once (see
	// Node.Prompt). Later, frames that arrive within 1 ms are read together. Larger: an idle
	// node wakes up more often. Smaller: requests that come less often than this may wait 1 ms
	// longer.
	promptTime = limit.Second
)

// Measuring demand.
const (
	// minStretch and maxStretch are the shortest and longest time of one measurement. Between
	// them it ends with stretchRequests. Larger: the estimate follows the load more slowly.
	// Smaller: it varies more, and nodes get too many or too few tokens ahead.
	minStretch, maxStretch = 50 * limit.Millisecond, limit.Second
	stretchRequests        = 8

	// averagingTime limits how long earlier measurements count. A measurement of this length
	// replaces the average, and a shorter one changes it in proportion. Larger: the estimate
	// follows the load more slowly. Smaller: it varies more.
	averagingTime = 2 * minStretch

	// minFirstStretch is the shortest time that counts for the rate of a new client, before
	// the first measurement is complete. Larger: its demand is underestimated. Smaller: a few
	// simultaneous requests look like a high demand.
	minFirstStretch = minStretch / 4
)

// Sharing few tokens among many nodes.
const (
	// minScarce is the smallest level, in tokens, below which the owner may ration tokens.
	// Larger: slow limits are rationed although tokens are left. Smaller: requests at the owner
	// take all tokens of a slow limit before other nodes ask.
	minScarce = 2

	// The lastTokens of a limit with a period above slowPeriod go back to the owner as soon as their requests no longer need
	// them, see Forgo. More tokens: more messages. Fewer: more requests wait for a recall.
	lastTokens, slowPeriod = 16, 10 * limit.Second

	// quotaFraction: the owner leases at most 1/16 of what is left of a quota in advance, to all busy nodes together. Larger:
	// more requests wait for the owner near the limit. Smaller: more of a client's quota is unavailable while a node is cut off.
	quotaFraction = 16

	// burstFraction is like quotaFraction, but applies to a rate while the demand exceeds its refill. Larger: more requests wait
	// for the owner. Smaller: more recalls, and the RateLimit header shows too few remaining tokens.
	burstFraction = 4

	// plentyFraction: a counter with less than 1/2 of its burst used is never rationed. Larger:
	// nodes deny without asking while more of the burst is left. Smaller: requests at the owner
	// take more than their share.
	plentyFraction = 2
)

// Deciding without the owner. All nodes together start with at most the refill of maxShareTime, or with
// 1/maxSharePart of the burst if that is more. Larger shares: each outage gives a client that much of a long
// quota again. Smaller ones: more requests are refused while an owner is replaced.
const maxShareTime, maxSharePart = limit.Minute, 100

// Changes of the owner.
const (
	// earlyCopyTTL is how long a node keeps a copy although its view has another backup. Larger:
	// outdated copies take space for longer. Smaller: an idle counter has no backup if the new
	// backup learns of a change that much later than the owner.
	earlyCopyTTL = 2 * limit.Second

	// claimInterval is how often the new owner asks for missing confirmations. It grows up to
	// maxClaimInterval. Larger: a lost frame delays the takeover. Smaller: more frames.
	claimInterval, maxClaimInterval = Interval, 50 * limit.Millisecond

	// claimWindow is the number of Claims to a peer that has just confirmed some: about 50 frames. Other peers
	// get one frame. Larger: a slow peer is flooded. Smaller: takeovers last longer.
	claimWindow, firstClaims = 512, 8

	// confirmDelay is how long a node reports its standalone usage before it confirms. A lost
	// report is repeated within this time. Larger: takeovers last longer. Smaller: the new
	// owner may grant tokens that were used already.
	confirmDelay = 2 * Interval

	// maxKeptAsks bounds the Asks that a new owner keeps until it may answer: about 12 MB.
	// Nodes repeat the others. Larger: more memory. Smaller: more clients wait for a repeated
	// Ask.
	maxKeptAsks = 1 << 16

	// maxClockDifference is the difference between two clocks, plus the delay of a frame, up to
	// which a sliding window goes on unchanged at its new owner, unless 1/100 of its period is more. Larger: if clocks
	// differ, tokens may expire that much too early. Smaller than Patience: after a delay that requests tolerate,
	// tokens expire a third of the window late, and clients below their rate are denied.
	maxClockDifference = Patience

	// clockFraction caps the clock difference that is tolerated when a sliding window moves to another node. The cap is 1/16
	// of the period, which docs/guarantees.md allows between clocks.
	clockFraction = 16

	// rescanBatch is how many ledgers are checked at a time, under the lock of their shard, after a change of the pool.
	// Larger: requests wait longer for the lock of the shard. Smaller: hand-overs last longer.
	rescanBatch = 1024
)

// Frames and the driver.
const (
	// Interval is the time between two calls of Tick while a node has something to send.
	// Larger: copies are older, so more is admitted twice when an owner crashes. Smaller: more
	// frames with fewer entries.
	Interval = 5 * limit.Millisecond

	// Idle is the time between two calls of Tick while a node has nothing to send. Larger:
	// unused tokens return later. Smaller: an idle node uses more CPU.
	Idle = 100 * limit.Millisecond

	// roundTolerance is how much too early a round may run, to save the driver another call.
	// Larger: frames have fewer entries. Smaller: more calls of Tick.
	roundTolerance = Interval / 8

	// ackTimeout is the age at which an unacknowledged frame with ledgers counts as lost. It grows
	// while the peer is slow or silent, see pool.Backoff. Larger: copies are missing for longer.
	// Smaller than a round trip: ledgers are sent twice.
	ackTimeout = 25 * limit.Millisecond

	// maxUnacked bounds the unacknowledged frames with ledgers to one node. Larger: a slow node
	// is flooded. Smaller: hand-overs last longer on slow networks.
	maxUnacked = 32

	// askWindow bounds the unanswered Asks to one owner: about 40 frames. Larger: a slow owner is
	// flooded. Smaller: requests wait at lower rates.
	askWindow = 1024

	// crowdedWindow: once this many Asks are unanswered, a node repeats only those that are lost, and not those that are just
	// waiting at the owner. Larger: a backlog at the owner causes more work. Smaller: a lost frame delays requests for longer.
	crowdedWindow = 64

	// maxBlocked is the number of counters of one shard that a round skips because of a full window,
	// before it leaves the rest for later. Larger: a long queue takes more CPU. Smaller: the counters for
	// other nodes wait longer.
	maxBlocked = 16
)

// Memory.
const (
	// shardBits is the logarithm of shardCount, the number of shards. Each shard has its own
	// lock. Larger than 6: the shards no longer fit into the bits of Node.urgentShards.
	// Smaller: requests wait for each other's locks.
	shardBits, shardCount = 6, 1 << shardBits

	// minKeys is the smallest Options.MaxKeys: one counter in each shard.
	minKeys = shardCount

	// chunkSize is how many values a table allocates at a time. Larger: an idle node needs more
	// memory. Smaller: more allocations. With this one, the chunks of ledgers and holders nearly fill their size classes.
	chunkSize = 17

	// evictionSample is how many ledgers an eviction compares. Larger: a new client costs more while
	// the store is full. Smaller: ledgers near their limit are evicted more often.
	evictionSample = 16

	// sweepPeriod is the time in which the sweep visits each shard once. It returns unused
	// tokens, so larger means that they return later. Smaller: more CPU.
	sweepPeriod = 100 * limit.Millisecond

	// sweepSlots and sweepSlotsPerNew say how many values of a shard one sweep checks for
	// removal: 8, and 2 for each value added since the last sweep. So a flood of new clients is
	// forgotten as fast as it arrives. Larger: more CPU. Smaller: clients that left use memory
	// for longer.
	sweepSlots, sweepSlotsPerNew = 8, 2

	// longSweepSlots is how many places of a table one sweep checks while most leases of the shard are long ones. It is
	// below sweepSlots because the sweep would find little to remove.
	longSweepSlots = 2

	// ledgerTTL and holderTTL are how long a node remembers an unused ledger or lease in its
	// initial state. Larger: more memory. Smaller: the estimated demand starts from zero more
	// often.
	ledgerTTL, holderTTL = Term, 2 * Term

	// balanceTTL is how long an owner remembers a node without leased tokens. Larger: more
	// memory. Smaller than holderTTL: refunds are lost, because the owner no longer knows the
	// earlier count.
	balanceTTL = 10 * Term

	// refundPatience is how long after the end of its lease a node repeats a refund that has no answer. Near
	// balanceTTL: the refund may count twice. Smaller: a shorter outage loses it.
	refundPatience = balanceTTL / 2
)

// askInterval returns how often a busy node asks the owner of a counter.
func askInterval(p *decide.Params) limit.Span {
	every := p.Per() / asksPerSlidingWindow
	if !p.Slides() {
		every = limit.Span(float64(p.Per()) / float64(p.Requests()) * float64(p.Burst()) / asksPerBurst)
	}
	return min(max(every, minAskInterval), maxAskInterval)
}

// isTight reports whether the burst of a bucket is too small to have tokens lying at other nodes, or reported late. The owner
// then leases nothing ahead, and the nodes report at once.
func isTight(p *decide.Params) bool {
	return p.Algorithm() == decide.Bucket && float64(p.Burst()) < 1+tokens(refillRate(p), tightTime)
}

// lateTokens returns how many used tokens of a bucket the nodes together may report a second or more later.
func lateTokens(p *decide.Params) limit.Amount {
	return max(p.Burst()/lateFraction, min(p.Burst()/smallLateFraction, smallLateTokens))
}

// prefetchTime returns for how long a grant should cover the demand of a busy node.
func prefetchTime(p *decide.Params) limit.Span { return prefetchAsks * askInterval(p) }

// refillRate returns the rate of a limit in tokens per second.
func refillRate(p *decide.Params) float64 {
	return float64(p.Requests()) / float64(p.Per()) * float64(limit.Second)
}

// tokens returns the tokens that a rate, in tokens per second, amounts to in a span.
func tokens(rate float64, d limit.Span) float64 { return rate * float64(d) / float64(limit.Second) }
