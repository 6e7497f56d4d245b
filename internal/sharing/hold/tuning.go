package hold

import "github.com/sluice-dev/sluice/internal/limit"

const (
	// interval is the time between two calls of Tick while a node has something to send. Larger:
	// a hold is on one node only for longer. Smaller: more frames.
	interval = 5 * limit.Millisecond

	// idle is the time between two calls of Tick while there is nothing to send. Larger: holds end later.
	// Smaller: an idle node uses more CPU.
	idle = 100 * limit.Millisecond

	// resendAfter is the age at which a Put or Ask without an answer counts as lost. It grows while the
	// peer is slow or silent, see pool.Backoff. Larger: a lost frame delays callers for longer. Smaller than
	// a round trip: everything is sent twice.
	resendAfter = interval

	// lateTime is how long after the end of a slot a Take with its ID may be a late frame. Larger: a repeated
	// request waits longer, and near lease.Patience it is refused. Smaller: such a frame takes a slot that is never returned.
	lateTime = 40 * limit.Millisecond

	// ReturnTime is the longest wait for a slot whose return a request may have overtaken, see overtaken.go. Larger: a client
	// above its limit gets its 429 later. Smaller: a busy machine denies a worker that reuses its slot.
	ReturnTime = 25 * limit.Millisecond

	// doubtInterval is the time between two calls of Tick meanwhile. Larger: more often, the next request of another worker takes
	// the slot first. Smaller: more frames.
	doubtInterval = 2 * limit.Millisecond

	// refusedTime is how long a request that was denied after its wait for a return keeps another one from waiting. Larger: a stall
	// causes more false denials afterwards. Smaller: more requests of a flood wait, and keep the slots of their other limits.
	refusedTime = limit.Second

	// maxDoubts bounds both kinds of request at a node, and maxDoubtsOfClient those of one client. Larger: a flood takes more
	// CPU, and the room of calls that wait for other owners. Smaller: beside a flood, a worker that reuses its slot is denied.
	maxDoubts, maxDoubtsOfClient = 1024, 64

	// putWindow and askWindow bound the messages to one peer that wait for an answer: about 25 frames each.
	// Larger: a slow peer is flooded. Smaller: hand-overs take longer, and callers wait at lower rates.
	putWindow, askWindow = 512, 512

	// maxAsks bounds the Asks of a node. Further ones get NoAnswer. Larger: more memory and CPU while an owner
	// is away. Smaller: more slots are not returned then, and stay in use until their timeout.
	maxAsks = 1 << 15

	// silentAfter is how long an owner may leave messages unanswered before it counts as unreachable, as in
	// package lease.
	silentAfter = limit.Second / 2

	// silentTakeover replaces silentAfter when the owners have just changed. It is as long as a call waits for a hand-over.
	silentTakeover = limit.Second

	// settleAskTime is how long a node goes on with a settlement, also when its caller has left. Larger: more
	// memory. Smaller: after a shorter outage, slots stay in use until their timeout.
	settleAskTime = limit.Minute

	// expiryRetry is the time after which a node looks again at an expired hold that it does not own. Larger:
	// it ends later if this node becomes the owner. Smaller: more CPU while the owner is away.
	expiryRetry = 250 * limit.Millisecond

	// askTime is how long a node asks the owner. Larger: callers of an unreachable owner need more
	// memory. Smaller than the time in which a pool replaces a crashed owner: they get an error.
	askTime = 3 * limit.Second

	// answerTime is how long a node remembers an answer. So requests that arrive together ask once
	// whether a slot is free. Larger: they see later that one has returned. Smaller: more frames.
	answerTime = 20 * limit.Millisecond

	// promptTime is how long after an Ask the driver reads each frame at once. Larger: an idle node
	// wakes up more often. Smaller: callers that come less often wait up to 1 ms longer.
	promptTime = limit.Second

	// searchTime is how long the owner looks for a hold that it lacks. Larger than silentAfter: the node that asks takes
	// the owner for unreachable. Smaller: in a slow pool, callers are told to try again.
	searchTime = 200 * limit.Millisecond

	// searchGap is the least time between two searches. Larger: callers wait longer to learn that a hold is unknown.
	// Smaller: a flood of such calls causes more frames to all nodes.
	searchGap = 20 * limit.Millisecond

	// rejoinTime is how long guests may need to find an enforcer again, see package membership. Larger: callers
	// wait longer to learn that a hold is unknown. Smaller: a hold that a guest has granted may count as unknown.
	rejoinTime = 2500 * limit.Millisecond

	// endedTime is how long a node remembers that a hold has ended. Larger: more memory. Smaller:
	// callers that settle it again or too late get Unknown, and not the reason.
	endedTime = limit.Minute

	// pollTime is the time between two Polls. Larger: Asks that an owner has forgotten return later, and a silent owner is
	// noticed later. Smaller: more frames.
	pollTime = 250 * limit.Millisecond

	// callTime is how long the owner sets a slot or tokens aside for an Ask that it has called. Larger: a node that crashes keeps slots idle
	// for longer. Smaller: the Asks of a slow node lose their places. It must be at least pollTime.
	callTime = 250 * limit.Millisecond

	// keepTime is how long the owner keeps a slot or tokens for a request that waits at another limit. It must be above the
	// longest wait. It matters only if the Settle of such a request never arrives, and its node stays reachable.
	keepTime = limit.Minute + askTime

	// refundTime is how long the hold of tokens from a queue lasts. Larger: more memory. Smaller than the longest decision:
	// a request that another limit denies keeps its charge.
	refundTime = askTime

	// catchUpTime is how far the owner may backdate the charge of a request that has waited, see Buckets.Charge. Larger: two
	// such requests can pass closer together. Smaller than a timer's delay plus a round trip: a bucket of one token loses part
	// of its rate.
	catchUpTime = 20 * limit.Millisecond

	// refillCheckTime is the longest time between two looks at a bucket with a line. Larger: refunded tokens reach the line
	// later. Smaller: more CPU for slow buckets.
	refillCheckTime = 250 * limit.Millisecond

	// A queue assumes that a caller is about to give up if it has waited as long as the last caller that did, give or take
	// leavingMargin. Larger: more requests are overtaken. Smaller than the jitter of callers: more slots stay in use until their
	// timeout. maxSkipped bounds how many such callers the queue skips for one slot.
	leavingMargin, maxSkipped = 25 * limit.Millisecond, 256

	// refundDelay is how long after a Cost message the matching refund may reach the bucket. The queue checks the bucket often
	// during that time. Larger: more checks. Smaller: the queue may not notice the refund for refillCheckTime, while the bucket
	// is full and loses refill.
	refundDelay = 4 * interval

	// reservedSweeps is for how many sweeps a minimum stays reserved after its client's last request.
	reservedSweeps = int(limit.Minute / sweepTime)

	// sweepTime is the time between two passes over the clients of a queue. Larger: more memory. Smaller: more CPU.
	sweepTime = limit.Second

	// announcementTime is how long the announced load of a limit stays valid without a new announcement. Larger: a node that
	// misses announcements disagrees with the other nodes for longer. Smaller than a takeover: after an owner crashes, its load
	// expires and then comes back, so waiting requests change queues twice.
	announcementTime = 5 * limit.Second

	// unaskedTime is how long after its last Ask a limit with slots in use counts as busy. Larger: an idle pool goes on sending
	// loads, and not just heartbeats, for longer. Smaller: more requests join the queues of their limits in the wrong order, and
	// have to start over.
	unaskedTime = 30 * limit.Second

	// MaxParts is the highest number of counters of one hold, so that a Put fits into a frame.
	MaxParts = 32

	// maxTimeout is the longest time after which a hold ends by itself.
	maxTimeout = 24 * limit.Hour
)
