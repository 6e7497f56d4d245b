package gossip

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// How often a driver calls Tick. A shorter interval costs CPU, and a longer one delays
// reports.
const (
	// Interval applies while shared counters are near their limits, or the pool changes.
	Interval = 5 * limit.Millisecond

	// Urgent applies while requests are decided on such counters, or on many others.
	Urgent = limit.Millisecond

	// Idle applies while nothing is shared.
	Idle = 200 * limit.Millisecond

	// calmInterval applies while all shared counters are far from their limits, and no frame is due. It is one round of the sweep.
	calmInterval = sweepTicks * Interval
)

// When a node is calm, see pace.go.
const (
	// alertTime is how long a node stays alert. It must be above lostAfter, and above a round of the ledgers' sweep.
	alertTime = 200 * limit.Millisecond

	// denseGap is the time between two requests below which they share their Ticks. Larger: more Ticks find nothing to do.
	// Smaller: more requests have a Tick of their own.
	denseGap = Urgent / 4

	// maxCalm is the most counters or ledgers that a calm node has. Larger: its sweeps delay requests more.
	maxCalm = 5000
)

// Delay is the time until a report has reached the other nodes through the owner: two hops,
// each with half an Interval and 1.5 ms of network. Package estimate derives its margins from
// it. If the real delay is longer, the pool admits too much after a sudden load.
const Delay = 8 * limit.Millisecond

// Joining and leaving.
const (
	// joinWait is the longest time that a node waits for its peers' counters. After a shorter
	// one, a node behind a slow network starts with full quotas.
	joinWait = 3 * limit.Second

	// maxPulledLevel is the part of the burst below which a counter is sent to a joining node.
	// The node treats all others as full: a larger part costs traffic, a smaller one accuracy.
	maxPulledLevel = .75

	// pageWindow limits the pages that a joining node asks one peer for, and that a peer sends in one Tick.
	// Larger: the pages of several peers overflow its socket. Smaller: joining takes longer.
	pageWindow = 24

	// fetchAgain is the shortest time after which a joining node asks again for missing pages. Larger: a
	// lost page delays the start more. Smaller: pages are sent twice.
	fetchAgain = 30 * limit.Millisecond

	// maxPages limits the frames of one answer to a pull: 20 million counters.
	maxPages = 1 << 20

	// flushKeys limits the counters that a leaving node begins to report in one Tick.
	flushKeys = 10_000
)

// Greetings.
const (
	// greetEvery is the time between two hello frames to the same peer.
	greetEvery = limit.Second

	// greetAgain replaces greetEvery while a peer does not know this node or its seed.
	greetAgain = 50 * limit.Millisecond

	// leaveAgain is the time after which a node repeats its first leave frame. It must be well below lease.Patience.
	// Otherwise one lost frame makes requests time out before their node learns of the hand-over.
	leaveAgain = 10 * limit.Millisecond

	// joinGreetings is the number of hello frames at greetAgain after a node has joined. Until
	// a peer knows that, the two cannot share exact counters. One hello frame may get lost.
	joinGreetings = 4
)

// Work per Tick.
const (
	// maxChecks limits the counters that are checked in one Tick because of requests. The
	// others wait for the next Tick.
	maxChecks = 50_000

	// sweepTicks is the number of Intervals in which a node checks each of its shared counters.
	sweepTicks = 10

	// ledgerSweepTicks is the same for the ledgers of an owner.
	ledgerSweepTicks = 20

	// maxMoves limits the ledgers that are checked in one Tick after the ring has changed.
	maxMoves = 5000
)

// Changes of the pool.
const (
	// registerWait is the time in which a new owner collects registrations before it sends
	// updates. All nodes check their counters in sweepTicks, but those with requests check at
	// once. A longer wait leaves nodes with old levels.
	registerWait = 5 * Interval

	// viewSpreadTime is the longest time until all nodes know that the pool has changed.
	viewSpreadTime = limit.Second

	// reunionTime is how long after a peer has returned its hand-overs may come from the other side of a
	// split. Larger: more late hand-overs are ignored. Smaller: predictions of that side count as usage.
	reunionTime = 2 * viewSpreadTime

	// lateNodeTime is how long a new owner predicts usage of nodes that have not registered.
	// They notice the loss of the old owner at different times.
	lateNodeTime = 300 * limit.Millisecond

	// handOverEvery is the shortest time between two hand-overs of the same counter. The later ones pass on
	// usage that was reported since the first.
	handOverEvery = 50 * limit.Millisecond

	// lateReportWait is how long a former owner keeps a ledger after the last report to it. It
	// passes such reports on, for viewSpreadTime at most.
	lateReportWait = 150 * limit.Millisecond
)

// urgentTokens is the fall of a level, in tokens, after which an owner sends updates at once
// and not at the next Tick.
const urgentTokens = 2

// Delivery of frames.
const (
	// ackWait is how long a node waits for a frame that can carry its acknowledgement, before
	// it sends a separate one. It is longer than entries wait for each other.
	ackWait = estimate.RoutineDelay + 15*limit.Millisecond

	// ackEvery is the number of frames after which a node acknowledges without waiting. An
	// acknowledgement covers 32 frames, so half of them may get lost.
	ackEvery = 16

	// lostAfter is the time after which an unacknowledged frame counts as lost. It grows while
	// the peer is silent, see pool.Backoff.
	lostAfter = 100 * limit.Millisecond

	// lateAfter is the same if the peer has acknowledged other frames, and either overtakenBy
	// later ones or twice the best round trip has passed. A shorter time repeats frames that
	// are only late.
	lateAfter = 20 * limit.Millisecond

	// overtakenBy is the number of later frames after which one counts as lost.
	overtakenBy = 3

	// window is the number of frames to one peer that may wait for acknowledgement. Larger: a slow peer is
	// flooded. Smaller: reports wait on a slow network.
	window = 64

	// backgroundWindow is the part of the window for entries that no request has just caused, such as
	// hand-overs. It is above ackEvery. Larger: reports of busy counters wait behind them. Smaller: hand-overs
	// take longer.
	backgroundWindow = 24
)

// Relays around a broken link.
const (
	// relayAfter is how long all frames to a peer may be lost before a third node relays them.
	// It is longer than a freeze that membership tolerates.
	relayAfter = 400 * limit.Millisecond

	// silentAfter is the time after the last direct frame from a peer when its link counts as
	// broken. Three hello frames may get lost.
	silentAfter = 3*greetEvery + greetEvery/2

	// relayTime is how long frames take the relay before the link is tried again. Until then
	// the peer would have reported a silent link.
	relayTime = silentAfter + greetEvery/2
)

// Probes, see probe.go. A node knows that it is cut off 350 ms after its first unanswered frame. Membership
// needs at least 600 ms to declare it dead.
const (
	// probeAfter is how long a peer may leave frames unanswered before it gets probes. Larger: a node that is
	// cut off grants for longer. Smaller: more probes for peers that only receive.
	probeAfter = 100 * limit.Millisecond

	// probeEvery is the time between the first probes to a peer. It grows up to relayAfter.
	probeEvery = 50 * limit.Millisecond

	// silentProbes is the number of lost probes after which a peer counts as silent. Larger: a node that is
	// cut off grants for longer. Smaller: a short freeze of its peers makes a node stop granting.
	silentProbes = 4

	// answerTime is the time after a peer's frame in which a frame to it counts as the answer. Larger: a broken
	// link is noticed later. Smaller: each acknowledgement causes a probe.
	answerTime = 20 * limit.Millisecond
)

// After a freeze of this node, see freeze.go.
const (
	// longFreeze is the time without a call of the driver after which waiting counts are too old to use. Larger: they
	// make windows deny clients below their limit. Smaller: a busy machine causes more repeated frames.
	longFreeze = limit.Second

	// backlogTime is how long the node needs to read the frames that have waited. Larger: new reports count later,
	// because they look the same. Smaller: it takes the last of these frames for new.
	backlogTime = 100 * limit.Millisecond
)
