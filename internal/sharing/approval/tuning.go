package approval

import "github.com/sluice-dev/sluice/internal/limit"

// MaxWait is the longest wait for all owners of a request. Larger: Envoy's default timeout of 20 ms leaves no time for other
// limits. Smaller: with 5 ms, a busy machine let 1 burst in 13 exceed its limit.
const MaxWait = 10 * limit.Millisecond

// MaxDoubt is the longest wait for returned tokens. Larger: some true denials come later. Smaller than two routine delays of
// package gossip: a client that needs those tokens is denied.
const MaxDoubt = 35 * limit.Millisecond

// The bounds of a small limit. Above them, a few requests too many hardly matter, and one client would cause many questions. So a
// larger limit asks only during a sudden burst.
const (
	MaxBurst = 100
	MaxRate  = 20 // tokens per second
)

const (
	// A node gets one approval for a rate in each approvalEvery, and can save them for savedTime. Then it stops asking.
	// With more approvals, a flood of clients takes more CPU. With fewer, a busy site has imprecise limits.
	approvalEvery = limit.Millisecond
	savedTime     = limit.Second

	// The bounds of Lag. Larger: more of the denied requests ask the owner.
	maxLag       = limit.Second
	lagsPerToken = 4

	// maxOpen bounds the questions for which a node waits. Each keeps a call of about 16 KB waiting.
	maxOpen = 1024

	// abandonedAfter is the age at which a question is withdrawn if its request has never collected the answer.
	abandonedAfter = limit.Second

	// silentAfter is how long an owner may owe an answer before nodes stop asking it. It must leave time to withdraw a lost question.
	silentAfter = 3 * MaxWait

	// A node reuses a rejection for rejectionTime, so that a greedy client causes few questions. Larger: a refund at another
	// node takes longer to have its effect. It remembers maxRejections for each owner.
	rejectionTime = 10 * limit.Millisecond
	maxRejections = 256

	// A node keeps maxReturns unconfirmed withdrawals and refunds for each owner, and repeats returnWindow of them at a time.
	// After returnTime they no longer matter, because a short limit has refilled.
	maxReturns   = 2 * maxOpen
	returnWindow = 64
	returnTime   = limit.Minute
	repeatAfter  = 20 * limit.Millisecond

	// idleTick is the longest time between two ticks. It must be well below the freeze that pool.Watchdog notices.
	idleTick = 200 * limit.Millisecond

	// rememberedNumbers is how many of a peer's latest messages an owner can recognize.
	rememberedNumbers = 4096

	// recordTime is how long an approved request may take to appear in the owner's record. Larger: the tokens of an expired
	// hold return later.
	recordTime = limit.Second

	// burstTime is for how long an owner takes questions for one burst. After that, the nodes' copies should have its tokens.
	burstTime = 100 * limit.Millisecond

	// All nodes together admit 1/freePart of a large burst within suddenTime without asking. A larger part or a shorter time:
	// a burst gets that much more. The opposite: more requests wait for the owner.
	freePart, suddenTime = 10, 20 * limit.Millisecond

	// leastBurstTime is the refill that counts as the burst for that, if it is more. It frees twice a node's part of the rate.
	leastBurstTime = 2 * freePart * suddenTime

	// pacePlaces is how many clients a node watches at once. Larger: more memory. Smaller: other clients hide a burst.
	pacePlaces = 4096

	// minDoubt is the shortest time that is worth such a wait. Smaller: on a busy machine, more calls miss a short deadline.
	minDoubt = 5 * limit.Millisecond

	// doubtInterval is the time between the first attempts of a request that waits for returned tokens. Later ones are further
	// apart. Larger: it is admitted later. Smaller: more CPU.
	doubtInterval = 2 * limit.Millisecond

	// A node begins one such wait in each doubtEvery, and can save savedDoubts of them. With more, a flood of clients takes more
	// CPU. With fewer, honest clients are denied beside it.
	doubtEvery, savedDoubts = 2 * limit.Millisecond, 128

	// refusedTime is how long a client is denied at once after a wait that brought no tokens.
	// Larger: more false denials after a true one.
	// Smaller: more requests of a flood wait.
	refusedTime = limit.Second

	// The owner's table has 65,536 counters in 6 MiB, which is a minute of approvals for one rate.
	shards, setsPerShard, countersPerSet = 64, 256, 4
)
