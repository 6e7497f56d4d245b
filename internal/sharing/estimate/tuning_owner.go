package estimate

import "github.com/sluice-dev/sluice/internal/limit"

// The constants of the owner. tuning.go explains how to read and change them.

// Updates from the owner to active nodes.
const (
	// preciseRepeat is how often the owner repeats its request to report precisely. Larger than
	// reportingTime: nodes use their leeway in between. Smaller: more messages.
	preciseRepeat = 2500 * limit.Millisecond

	// With more than manyNodes nodes on a counter, the owner updates each less often. The margin is
	// multiplied by √(nodes / manyNodes), up to manyNodesTolerance of the level. Larger manyNodes, or
	// smaller manyNodesTolerance: more messages for a busy counter. The opposite: less accuracy.
	manyNodes          = 64
	manyNodesTolerance = 0.4

	// Then updates to one node are also at least nodes / nodesPerMillisecond ms apart, but at most
	// manyNodesMaxGap. An error of manyNodesUrgent margins is corrected at once. Longer gaps: less
	// accuracy. Shorter ones: more messages.
	nodesPerMillisecond = 10
	manyNodesMaxGap     = 50 * limit.Millisecond
	manyNodesUrgent     = 4

	// Below updateDemandBelow of the burst, the owner sends a changed demand of the other nodes. The
	// change must exceed updateDemandTolerance of the demand, and minUpdatedTokens in correctionTime.
	// More messages: a larger updateDemandBelow, or smaller values of the other two.
	updateDemandBelow     = 0.75
	updateDemandTolerance = 0.1
	minUpdatedTokens      = 0.02

	// paceTime is the time constant of a node's measured usage, in seconds. Larger: the owner notices a burst later. Smaller:
	// random arrivals look like one, and cause more messages.
	paceTime = 1

	// paceTokens is the number of tokens that a measured usage must be based on. Larger: the owner notices a burst later.
	// Smaller: a few requests that happen to arrive together look like one.
	paceTokens = 5

	// restTolerance is the part of the burst by which a node's level may stay wrong after the client has stopped. Larger: the
	// nodes show different balances. Smaller: more messages.
	restTolerance = 0.02

	// minRate is the smallest usage or demand in an update, in tokens per second. Larger: nodes miss
	// the usage of a slow client. Much smaller: rounding errors look like usage.
	minRate = 1e-3
)

// Updates to other nodes.
const (
	// The owner's own estimate is wrong by at most selfMargin tokens, and its rates by selfTolerance.
	// It is renewed after selfRepeat, or it would end after Hold. Larger: less accurate. Smaller: more
	// CPU, but no messages.
	selfMargin    = 0.05
	selfTolerance = 0.01
	selfRepeat    = Hold / 4

	// A node without requests gets an update if its estimate is wrong by this part of the burst:
	//
	//	coarseTolerance × lowPart near the limit, inactiveFarPart far from it
	//
	// Below lowPart of the burst, the owner repeats the update. Larger: a client that moves to such
	// a node gets more tokens. Smaller: more messages.
	lowPart         = 1. / 4
	inactiveFarPart = 0.3

	// backupPart is the part of the burst by which the backup's copy may be wrong. Larger: the pool
	// admits more after a crash of the owner. Smaller: more messages.
	backupPart = 1. / 8
)

// The owner's ledger.
const (
	// acceptHandOverTime is the age up to which a ledger accepts a hand-over. Larger: after a network
	// partition, the level of one side replaces that of the other. Smaller: a new owner ignores a late
	// hand-over, and misses usage.
	acceptHandOverTime = limit.Second

	// undoDownTime is how long the forecast of a node can be restored after it was declared down.
	// Larger: an outdated forecast returns. Smaller: usage is missing until the node's next report.
	undoDownTime = 2 * limit.Second

	// A new owner predicts usage of unregistered nodes if it is at least minUnregisteredPart of all
	// usage. The prediction ends below minUnregisteredNode of an average node's demand. Larger: usage of
	// small nodes is missing until they register. Smaller: errors of measurement look like a node.
	minUnregisteredPart = 0.02
	minUnregisteredNode = 1. / 2

	// ledgerIdleTime is how long the ledger of a full counter is kept after the last report. Larger:
	// more memory. Smaller: late reports find a new ledger, which cannot refund overflow exactly.
	ledgerIdleTime = 5 * limit.Second

	// fullMargin is by how many tokens the level of a full counter may be too low. Larger: a little
	// usage is forgotten with the ledger. Smaller: rounding errors keep ledgers.
	fullMargin = 0.01

	// roundingError is the largest sum that counts as 0. Larger: small rates are lost. Smaller: a rate
	// remains when no node uses the counter.
	roundingError = 1e-6
)

// The log of refill that overflowed a full bucket, see overflowLog.
const (
	// The log has overflowSlots slots of overflowSlotTime. The newest slot is unfinished, so they cover
	// overflowRecentTime. More slots: more memory. Longer ones: refunds are less exact. A shorter time in
	// total: refunds for late reports are estimated.
	overflowSlots      = 32
	overflowSlotTime   = 16 * limit.Millisecond
	overflowRecentTime = (overflowSlots - 1) * overflowSlotTime

	// overflowLongTime is how much older overflow is kept in one sum, in seconds of refill. Larger: after
	// an outage, more late tokens are refunded. Smaller: nodes deny for longer then.
	overflowLongTime = 30

	// minAgeOfRefund is added to the age of a report, which is rounded on the wire. Larger: too many
	// tokens are refunded. Smaller: too few.
	minAgeOfRefund = limit.Millisecond
)

// ownErrorPart is the part of the burst by which the pool's usage may be below that of one node without any refund. Larger:
// a client whose refunds go to other nodes is denied earlier. Smaller: errors of the owner let one node exceed the limit.
const ownErrorPart = 1.0 / 16

// A node uses a Window if its time differs from the node's own by at most the period divided by
// windowSkewParts. Larger: late messages lose their Window. Smaller: a wrong clock returns tokens earlier.
const windowSkewParts = 16

// absenceSteps is the number of parts in which the usage of an absent node is spread over time. Larger:
// more CPU. Smaller: more tokens fall into the wrong window.
const absenceSteps = 24

// The history of a sliding window in a hand-over without a Window. The bits must fit into Report.Generation.
const (
	// subWindows is the number of sub-windows, without the one that is sliding out. Package decide
	// determines it.
	subWindows = 3

	// A sub-window takes pastBits bits, for its part of the usage in units of 1/pastUnit.
	pastBits = 5
	pastUnit = 1<<pastBits - 1
)
