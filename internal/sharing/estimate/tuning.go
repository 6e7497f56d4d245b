package estimate

import "github.com/sluice-dev/sluice/internal/limit"

// This file and tuning_owner.go have all constants that influence accuracy or traffic. Each comment gives the unit or the formula, and
// the effect of a larger or smaller value. A part is a fraction from 0 to 1. Times without the type
// limit.Span are in seconds.
//
// After a change, run `make sim`: it compares accuracy and traffic with the goals. For a first look, these
// are results of `go run ./enforcer/internal/sim/accuracy --short --rows steady,step10`. The columns are the
// mean excess in the worst second of a steady load, and the mean time to settle after a step to ten times
// the limit.
//
//	change                       excess   settled after
//	none                         0.3 %    0.21 s
//	correctionTime to 0.03       0.1 %    0 s
//	correctionTime to 0.3        1.4 %    0.43 s
//	fastSettleDelays to 0.5      0.4 %    0.11 s
//	fastSettleDelays to 4        0.1 %    0.33 s
//	half the targetTime          0.6 %    0.22 s
//	highLevelTime to 0.2         0.2 %    0.44 s
//	maxCredit to 0.5             0 %      0.66 s
//	tolerance to 0.2             3.0 %    0.22 s
//
// A smaller correctionTime or maxCredit looks better here. But with the first, small errors of the estimates
// change the admission probability more, and with the second, random arrivals get too few tokens.

// halfToken is a margin, in tokens, for "report each token". Larger than 1: single tokens are not
// reported. Much smaller: rounding errors cause messages.
const halfToken = 0.5

// How long predictions last.
const (
	// Hold is how long a prediction lasts after the message that it is based on. Then the node
	// counts as idle. Larger: after lost messages, nodes leave tokens for idle nodes for longer.
	// Smaller than maxHeartbeat: predictions end between two messages.
	Hold = 10 * limit.Second

	// A node repeats its report near the limit at the latest after
	//
	//	heartbeatTokens / refill, but from heartbeat to maxHeartbeat
	//
	// Larger: an undetected error lasts longer. Smaller: more messages.
	heartbeat       = limit.Second
	maxHeartbeat    = 5 * heartbeat
	heartbeatTokens = 0.5

	// For a slow limit, it also does after using driftTime of the whole refill, and at least driftTokens. Larger: a node
	// with a wrong level admits more. Smaller: more messages, 4 a second for a counter at present.
	driftTime, driftTokens = 0.25, 4

	// touchedTime is how long a node counts as a user of the counter after its last report.
	// Margins depend on the number of users. Larger: they stay small after users have left, so
	// there are more messages. Smaller than maxHeartbeat: active nodes do not count.
	touchedTime = 5 * limit.Second
)

// How long a message may wait for others in the same frame.
const (
	// RoutineDelay is for messages that change no decision. Larger: the owner charges usage later,
	// and loses more if it crashes. Smaller: more frames.
	RoutineDelay = 15 * limit.Millisecond

	// rareDelay is for urgent messages, while clients request less than rareTokens during it. The
	// others are sent at once. Larger: nodes decide by older estimates. Smaller: more frames.
	rareDelay = 4 * limit.Millisecond

	// rareTokens is 0.1 tokens in 4 ms, or 25 tokens per second. For low-rate limits it is
	// rareTokensLowRate, or 5 per second. Larger: two nodes admit the same token more often.
	// Smaller: more frames.
	rareTokens        = 0.1
	rareTokensLowRate = rareTokens / 5
)

// The target level, and how nodes return to it. See Rule.probability for the formula.
const (
	// correctionTime is the time in which nodes correct a deviation from the target level. A limit
	// with less than one token of refill in this time is a low-rate limit. Larger: the level
	// needs longer to settle after a change of the demand. Smaller: errors of the estimates change
	// the admission probability more.
	correctionTime = 0.1

	// highLevelTime is the deviation, in seconds of refill, above which nodes correct the rest in
	// fastSettleDelays × delay. Larger: after a sudden load, the pool admits too much for longer.
	// Smaller: usual variations of the level change the admission probability too much.
	highLevelTime = correctionTime / 4

	// fastSettleDelays is near 1, the delay until a node sees the effect of a correction. Larger:
	// slower corrections. Smaller: the level overshoots if the predictions of the nodes are wrong.
	fastSettleDelays = 1.5

	// The target level is targetTime × refill, and at most maxTargetPart of the burst. Larger: a
	// client in overload has fewer tokens for a burst. Smaller: errors of the estimates lead to
	// overdrafts more often.
	targetTime    = 0.011
	maxTargetPart = 1. / 4
)

// Delays between nodes.
const (
	// hopDelays is the time from one node to another, as a part of the delay given to NewRule. A node
	// uses it to compute what the owner predicts for it. Larger or smaller: the node is wrong by its
	// usage during the difference.
	hopDelays = 0.75

	// answerHops is the number of hops after which an update must contain the node's last report.
	// Larger: the node corrects its forecast later. Smaller: it does so by updates that were sent
	// before the report arrived.
	answerHops = 4
)

// Small bursts and overdrafts.
const (
	// smallestBurst × refill during one delay is the smallest burst that nodes can share. Below it,
	// clients may exceed the burst by the difference. Larger: they may exceed it by more. Smaller:
	// the bucket overflows before reports arrive, and clients get less than their rate.
	smallestBurst = 6

	// maxRepayTime limits an overdraft to this much refill, if that is more than one burst. Larger:
	// after a burst at many nodes, a client is denied for longer. Smaller: more of the overdraft is
	// forgiven.
	maxRepayTime = 30

	// maxDebt limits an overdraft instead, in tokens, if costs are known only after the work
	// (decide.Params.ChargeAlways). Larger: frames cannot contain the level. Smaller: a pool
	// forgives work that is done.
	maxDebt = 1e12
)

// The leeway: tokens that a node may use without reporting them. Larger parts and tokens: more
// usage is unknown to the owner, so a client that comes near its limit can exceed it by more.
// Smaller ones: more messages for counters far from their limit.
const (
	// All nodes together may use leewayRatePart of the refill, and leewayBurstPart of the burst
	// at once.
	leewayRatePart  = 0.4
	leewayBurstPart = 0.1

	// If the burst has at least largeBurstPerNode tokens for each node, a node may use more at once:
	//
	//	min(largeBurstLeeway, largeBurstLeewayPart × burst / nodes)
	largeBurstPerNode    = 5
	largeBurstLeeway     = 2.5
	largeBurstLeewayPart = 0.375

	// crowdedPart is the part of the refill that usage and leeway may add up to. Above it, no node has any
	// leeway. Larger than 1: nodes can exceed the limit without a report. Smaller: more messages.
	crowdedPart = 0.95

	// endForecastBelow is the part of the leeway below which a node stops reporting. Near 1: it
	// stops and begins again, with a report each time. Smaller: it reports for longer than necessary.
	endForecastBelow = 0.8

	// reportingTime is how long a node reports after it has used up its leeway, near the limit.
	// Far from the limit it is farReportingTime. Larger: more messages. Smaller: the owner forgets
	// the demand of a client that pauses.
	reportingTime    = 3 * limit.Second
	farReportingTime = 500 * limit.Millisecond

	// freshTime is the age of an estimate up to which a new owner charges all its usage. The owner
	// takes the level of an older estimate instead. Larger: it charges usage again that the old owner
	// has handed over. Smaller: it misses usage that no other node has reported.
	freshTime = limit.Second
)

// When a counter is near its limit.
const (
	// nearPart is the part of the burst below which a counter is near its limit. Larger: more
	// messages. Smaller: when the bucket is empty, nodes do not know the demand of the others yet.
	nearPart = 1. / 2

	// The owner requests precise reports below this part of the burst:
	//
	//	1 - preciseTokens / burst, from minPrecisePart to maxPrecisePart
	//
	// Larger parts: more messages. Smaller ones: unreported usage of many nodes can exceed the level.
	// PreciseTokens has the opposite effect.
	preciseTokens  = 2.5
	minPrecisePart = 0.5
	maxPrecisePart = 0.9
)

// How wrong a forecast or an estimate may become before a message corrects it. Larger: estimates are
// less accurate. Smaller: more messages.
const (
	// The margin of one node near the limit, in tokens, is
	//
	//	tolerance × max(level, refill in correctionTime) / √(active nodes), at least minMargin
	//
	// For fixed windows it is windowTolerance, because no refill corrects their errors. For all windows, a
	// node's margin can be as low as half a token.
	tolerance       = 0.07
	windowTolerance = 0.02
	minMargin       = 1

	// coarseTolerance replaces tolerance far from the limit, and for nodes without requests.
	coarseTolerance = 0.18
)

// When nodes predict usage of a slow limit, see view.predicts.
const (
	// A limit is slow if it refills at most slowLimitRequests in a second. Larger: more messages. Smaller: errors of
	// forecasts deny clients that are just below a limit.
	slowLimitRequests = 100

	// burstTime is for how many seconds a fast limit with ByKnownUsage reports a new demand without a forecast. Larger than
	// farReportingTime: a steady client far from its limit never gets one. Smaller: the forecasts of a short burst outlast it.
	burstTime = 0.4

	// Without a forecast, a node reports a window when this part of its leeway is unreported. Larger:
	// more tokens are charged late, and so leave the window late. Smaller: more messages.
	windowLeewayPart = 1. / 2

	// A node predicts from the second denial within denialTime. Each further one adds that time, up to
	// contendedTime from now. Larger: denials by wrong forecasts keep the forecasts going after a client
	// has slowed down. Smaller: forecasts end between two denials.
	denialTime    = 2 * limit.Second
	contendedTime = 3 * limit.Second

	// For a window, each admitted request subtracts admissionTime again. So two of them make up for a denial, which is
	// their ratio at clearOverload. Larger: more messages for a client above its limit. Smaller: forecasts go on, and
	// deny a client just below its limit.
	admissionTime = denialTime / 2

	// clearOverload is the demand, as a multiple of the refill, from which a client counts as far above its rate.
	// Larger: a flood overdraws each window. Smaller: errors of measurement look like an overload.
	clearOverload = 1.5
)

// Forecasts.
const (
	// dominantShare is the part of the total demand above which a node gets a constant forecast. Above
	// 0.5, a node admits with more than the common probability, to use what the others leave. Larger:
	// its forecast is more wrong, and at 0.6 by 3 %. Smaller: more forecasts do not follow the level.
	dominantShare = 0.6

	// minProbability is the lowest admission probability that a rate is divided by. Larger: the
	// predicted usage is too low in a strong overload. Smaller: the error of the rate counts more, and
	// at 0.02 already 50 times.
	minProbability = 0.02

	// stepsPerSettle is the number of integration steps in Rule.fastSettleTime. With 4, one step
	// corrects at most half of a deviation. Larger: more CPU. Smaller than 2: a step overshoots.
	stepsPerSettle = 4

	// maxSteps is the highest number of steps in one integration. Larger: more CPU after a long pause.
	// Smaller: less accurate after a pause. At a delay of 8 ms, steps take 3 ms, and longer after
	// pauses above 192 ms.
	maxSteps = 64
)

// Credit of a node, and the rate it admits.
const (
	// A node keeps at most maxCredit / (1 - p) tokens of credit. Larger: after a pause it admits more
	// requests in a row. Smaller: it loses credit when requests arrive at random, and admits too few.
	maxCredit = 2

	// admittedRateTime is the time constant of the average of admitted tokens. Larger: the average
	// follows a change later. Smaller: it varies more at random.
	admittedRateTime = 0.3

	// A node reports the average only if it contains admittedRateRequests, and if fewer than
	// admittedRatePause tokens are missing. Otherwise it reports a rate from the demand, or 0.
	// AdmittedRateRequests larger, or admittedRatePause smaller: other nodes miss more usage.
	// The opposite: they predict usage that was random.
	admittedRateRequests = 5
	admittedRatePause    = 4

	// A node reports its fair part of the refill if the average differs by less than this part of it.
	// Larger: lasting differences are not reported. Smaller: short corrections are.
	fairRateTolerance = 1. / 4
)

// Measuring demand, see demandMeter.
const (
	// fastRateTime is the time constant of the fast average. Larger: it follows a change later.
	// Smaller: it varies more at random, so it detects only larger changes.
	fastRateTime = 0.05

	// A period of the slow average ends after minPeriod if it has minPeriodTokens, and after maxPeriod
	// in any case. Larger: a small change has its effect later. Smaller: the demand varies more.
	minPeriod       = 0.5
	minPeriodTokens = 8
	maxPeriod       = 15

	// The demand has changed if the averages differ by fastRateSigmas standard deviations. A rising one
	// needs fastRateTokens more. A falling one needs fastRateWarmUp × fastRateTime of measurement.
	// Larger: changes are detected later. Smaller: random arrivals look like a change.
	fastRateSigmas = 4
	fastRateTokens = 3
	fastRateWarmUp = 3

	// silentTokens is the number of missing tokens after which a pause lowers the demand. Larger: the
	// demand stays too high for longer after requests have stopped. Smaller: random pauses lower it.
	silentTokens = 8

	// The demand has ended after a pause of endedTime in which endedTokens are missing. Larger: nodes report
	// a falling demand for longer. Smaller: a client that pauses by chance looks new more often.
	endedTime, endedTokens = 2, 3

	// uncertainTokens is the number of tokens that a demand must be based on, to predict that a counter
	// comes near its limit. Larger: nodes notice a sudden load later. Smaller: two requests that happen
	// to arrive together look like one.
	uncertainTokens = 3

	// minRateTime is the shortest time that a demand is computed from. Larger: the first requests of a
	// fast client give too low a demand. Smaller: two requests in a row give too high a one.
	minRateTime = 0.03

	// lateRequestTime is how much later than expected a request may arrive without an effect on the
	// rates. Larger: pauses have their effect later. Smaller: every late request changes a rate.
	lateRequestTime = 2 * limit.Millisecond
)

// When a changed demand is reported. Larger: other nodes compute the admission probability from older
// values. Smaller: more messages.
const (
	// minDemand is the smallest demand that is reported, in tokens per second.
	minDemand = 0.02

	// A demand is relevant if clients request relevantTokens in correctionTime from this node, or
	// relevantTotalTokens from all nodes.
	relevantTokens      = 0.02
	relevantTotalTokens = 0.05

	// idlePart is the part of the reported demand below which an irrelevant demand has ended. Here,
	// larger means more messages.
	idlePart = 0.3

	// A change is reported if it exceeds demandTolerance × total demand / √(active nodes).
	demandTolerance = 0.15

	// A node decides by the demand that it has reported, like all others, while the measured one
	// differs by less than steadyDemandTolerance of it, or by less than demandSigmas standard errors
	// of the measurement. Below steadyDemandPart it never does.
	steadyDemandTolerance = 0.1
	demandSigmas          = 2
	steadyDemandPart      = 1. / 2

	// demandStep is the part of a change that one report contains, while the change may be random.
	// Here, larger means that random changes have more effect.
	demandStep = 1. / 4
)

// When a shared counter without requests is checked.
const (
	// A counter is checked when its last report can have become wrong, but within these bounds. Larger:
	// errors last longer. Smaller: more CPU.
	minCheckInterval = 50 * limit.Millisecond
	maxCheckInterval = 500 * limit.Millisecond

	// missingRequests is the number of missing requests after which a counter near its limit is
	// checked. Larger: a stop of the requests is reported later. Smaller: more CPU.
	missingRequests = 4
)
