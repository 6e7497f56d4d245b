package fair

import "github.com/sluice-dev/sluice/internal/limit"

const (
	// BucketSize is the size of each client's bucket, in the unit of prices. All nodes of a pool need
	// the same. Larger: longer numbers in messages. Smaller: the rounding of prices makes large shares vary.
	BucketSize = 10_000

	// heldBelow is the content of a bucket below which its client counts as held back. Larger: the
	// water level settles more slowly. Smaller than the target level of gossip: it oscillates.
	heldBelow = BucketSize / 4

	// reservePart is the part of the burst that clients with empty buckets leave to the others. Larger: a
	// single client gets less of the burst. Smaller: newcomers find fewer tokens.
	reservePart = 0.2

	// bypassUsed is the most of its bucket that a client can use through the bypass. Larger: greedy clients
	// take the bypass from the others. Smaller: clients with uneven requests are denied during an overdraft.
	bypassUsed = 0.5

	// A client that has used more than bypassModest of its bucket leaves half of the bypass to others. Larger: greedy
	// clients take all of it after a pause. Smaller: clients with uneven requests get less of it.
	bypassModest = 0.15

	// bypassRatePart is the refill of all bypasses together, as a part of the capacity. Larger: an overdraft is
	// repaid more slowly. Smaller: clients within their parts are denied during it.
	bypassRatePart = 0.5

	// bypassTime is the size of all bypasses together, in seconds of the capacity. Larger: together with
	// MinBurstTime, it exceeds 0.2 s. Smaller: the bypass of a node in a large pool holds no whole request.
	bypassTime = 0.1

	// An overdraft of deepOverdraftTime seconds of the capacity comes from a fault, or from costs that were
	// not known in advance. The bypasses then hold recoveryBypassTime, until the reserve is back. Larger size:
	// more excess after a fault. Smaller: clients within their parts are denied.
	deepOverdraftTime, recoveryBypassTime = 0.1, 1

	// MinBurstTime is the least time of refill that the total bucket holds. Larger than 0.2 s: the pool can
	// exceed the rate by more than 2 % in 10 s. Smaller: the delay of messages wastes a part of a small burst.
	MinBurstTime = 100 * limit.Millisecond

	// interval is the time between two reports, and between two water levels. Larger: shares follow
	// the demand later. Smaller: more frames, and each report has fewer requests.
	interval = 100 * limit.Millisecond

	// reportTime is how long the owner uses a report. Larger: the usage of a crashed node counts for
	// longer. Smaller: after a lost frame, the owner lends too much.
	reportTime = 3*interval + interval/2

	// levelTime is how long a node uses a water level. Larger: a node without an owner lends too much
	// for longer. Smaller than the time to replace a crashed owner: lending pauses after each crash.
	levelTime = 3 * limit.Second

	// minActiveTime is the shortest time for which a client stays active after a request. Larger: clients
	// that left lower the guarantee for longer. Smaller: slow clients have no guarantee.
	minActiveTime = limit.Second

	// sampleSize is the number of clients of one class up to which the count is exact. Above it, the
	// standard error is 1/√sampleSize, or 9 %. Larger: more traffic.
	sampleSize = 128

	// countMargin raises an estimated number of clients by three standard errors, for the guaranteed
	// level. Larger: a lower guarantee during changes. Smaller: the guarantees can exceed the capacity.
	countMargin = 1.3

	// The owner averages usage over averageRequests requests, and over at least minAverageTime seconds.
	// Larger: shares follow the demand later. Smaller: they vary more.
	averageRequests, minAverageTime = 30, 0.15

	// The owner makes up for a deviation from the capacity in repayTimes times of averaging. It remembers
	// at most the capacity of one such time. Larger: errors stay for longer. Smaller: shares oscillate.
	repayTimes = 4

	// maxRise is the factor by which the water level can rise in one time of averaging. Larger: a short
	// pause of the clients makes their next requests too cheap. Smaller: lending begins later.
	maxRise = 4

	// A node stops lending by itself at surgeFactor times its previous usage, or the capacity. Larger:
	// many clients that start together get more. Smaller: random peaks interrupt the lending.
	surgeFactor = 3

	// slotMemory is the shortest time for which Slots remembers a demand; the longest is twice that.
	// Larger: unused slots are lent later. Smaller than Retry-After: a denied client finds no slot again.
	slotMemory = 1200 * limit.Millisecond

	// slotGrowth is how many slots a client may take beyond its peak of the previous period, even if they are kept for
	// others. Larger: it takes the slots of steady clients. Smaller: random peaks of modest clients are denied.
	slotGrowth = 2

	// minimumPeriods is how long a minimum is kept after its last use, in periods of slotMemory: one minute.
	// Larger: the slots of a client that has left stay idle for longer. Smaller: rare callers are denied.
	minimumPeriods = 50

	// starvingPeriods is the number of periods for which a denied client keeps its place in the queue,
	// including the period of the denial: 2.4 to 3.6 s. Larger: the slot of a client that gave up stays idle
	// for longer. Smaller: a client that adds jitter to Retry-After loses its place.
	starvingPeriods = 3

	// pausePeriods is the number of periods without reservations after one has lapsed. Larger: queued
	// clients wait longer. Smaller: clients that give up keep the reserved slots idle more of the time.
	pausePeriods = 8

	// The head of the queue gets reservedPart of the slots, at least one and at most maxReserved.
	// Larger: more slots are idle. Smaller: the queue moves more slowly.
	reservedPart, maxReserved = 0.05, 64

	// maxQueue is the highest number of queued clients of one capacity. Further clients get a place when
	// one is free. Larger: admitting a queued client takes longer.
	maxQueue = 1024
)
