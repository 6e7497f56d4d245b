package record

import "github.com/sluice-dev/sluice/internal/limit"

// The size of a record.
const (
	// slicesPerBucket cuts the time in which a bucket refills. Larger: more cells. Smaller: a bucket that
	// several nodes use is too strict by more than a thirtieth of its burst.
	slicesPerBucket = 30

	// maxSlice is the longest slice. Larger: cells wait longer for their checkpoint. Smaller: more cells.
	maxSlice = limit.Day

	// minSteppedPer is the shortest strict window that has a slice for each of its steps. Shorter ones have slices of a
	// millisecond. Larger: their tokens return later. Smaller: more cells.
	minSteppedPer = 48 * limit.Millisecond

	// maxHolds is the number of unsettled holds in a cell. Such a cell must fit into a frame.
	maxHolds = 32

	// SettleTime is how long after a reservation its settlement counts.
	SettleTime = 24 * limit.Hour

	// Entries stay for keptPeriods of their limit, within these bounds. Larger: more memory. Smaller: usage
	// that arrives late after a split, and late settlements, are lost sooner.
	keptPeriods      = 2
	minKept, maxKept = 2 * limit.Second, SettleTime + limit.Hour

	// A record with more than crowdedEntries gets its checkpoint early if the pool is complete: one slice later,
	// or crowdedKept if that is shorter. Larger: more memory. Smaller: more work.
	crowdedEntries, crowdedKept = 12, 10 * limit.Minute

	// maxEntries bounds a record. Above it, a checkpoint replaces the older half of its entries in any case.
	maxEntries = 2048

	// Entries of long limits get a checkpoint only when the view has been stable for settledTime, or for incompleteTime if nodes
	// are missing. Smaller: a returning node may bring its stored entries only after the checkpoint, and they may then not count
	// in full.
	settledTime, incompleteTime = limit.Minute, limit.Hour
)

// With a database.
const (
	// repairTime is how much longer entries stay, so that they can repair a database that has lost its latest
	// writes. Larger: more memory.
	repairTime = 10 * limit.Minute

	// Entries wait for the database, or for another pool, for at most maxOutage, and only in a record of at most
	// maxUnstoredEntries. Larger: more memory in an outage. Smaller: usage is lost after a shorter outage.
	maxOutage, maxUnstoredEntries = 25 * limit.Hour, 256

	// crowdedStoredEntries is the size above which a record that a database bills gets its checkpoint early. It is above
	// crowdedEntries because several pools write more cells, and yesterday's entries repair a database restored from a
	// nightly backup.
	crowdedStoredEntries = 64

	// maxWriteLag is how far the writes of a pool may lag while enforcers leave their entries to the owners. Heartbeats alone
	// cause a lag of over 2 s. Larger: more entries wait for an owner that has lost its connection.
	maxWriteLag = 3 * limit.Second

	// maxVoided is the number of entries in each part of the table that stay after their reset.
	maxVoided = 256

	// maxEvictedEntries is the number of entries in each part that wait for the database after their record was evicted. Larger: more
	// memory. Smaller: a flood loses billed usage while the database is slow.
	maxEvictedEntries = 256
)

// When changes are sent.
const (
	// routineDelay is how long a change of a Gossip counter far from its limit waits, and exactDelay a change
	// of an Exact one. Larger: a crash loses more. Smaller: more frames.
	routineDelay, exactDelay = 250 * limit.Millisecond, 25 * limit.Millisecond

	// leaseWait is how long a cell waits for package lease to carry it. It must be above the time between two Asks.
	leaseWait = 80 * limit.Millisecond

	// urgentDelay is the shortest time between two changes of one counter near its limit. Larger: nodes admit
	// more above the limit. Smaller: more frames for a busy client.
	urgentDelay = 2 * limit.Millisecond

	// The usage that all nodes together have not sent yet is at most 1/unsentPart of the tokens that are left. The owner holds
	// back another 1/untoldPart before it tells all nodes, and broadcasts a counter only after that part of its burst is used.
	// Larger: more frames. Smaller: more tokens above the limit, and less accurate headers.
	unsentPart, untoldPart = 4, 8

	// refreshTime is the age at which a node that decides by its copy asks the owner for news. Larger: headers far
	// from the limit lag more. Smaller: more frames.
	refreshTime = 3 * limit.Second

	// refundTime is how long a Gossip refund waits at least for the usage that it refunds, and maxRefundTime how long any
	// refund waits while a node does not answer. Larger: a refund above the usage pays for more later requests. Smaller:
	// after a shorter outage, a refund counts only for the bill.
	refundTime, maxRefundTime = limit.Second, limit.Minute

	// freshTime is how long the owner's entries are recent enough for the refund that has asked for them. Smaller: a busy
	// node asks twice.
	freshTime = 25 * limit.Millisecond

	// liftedTime is how long after a reset no ban begins. It must be above the time for which a node of package lease
	// denies without asking again, or such a denial would ban the client at once.
	liftedTime = 2 * limit.Second

	// firstBurst: Share waits at least coldTime for the usage of other nodes, and maxColdTime for the owner.
	coldTime, maxColdTime = 8 * limit.Millisecond, limit.Second
)

// Allowances.
const (
	// allowedPart: an allowance is at most an enforcer's equal part of 1/64 of what is left. Larger: fewer clients get one.
	// Smaller: a crash withholds more.
	allowedPart = 64

	// An allowance has the tokens for minAllowedCalls to maxAllowedCalls requests. A higher maximum would save less than 1 % of
	// the waits, and headers would lag more. 127 takes one byte in a packed record.
	minAllowedCalls, maxAllowedCalls = 2, 127

	// outdatedPart: the owner recalls allowances when the level has changed by 1/16 of what is left. Larger: more requests wait
	// for the owner. Smaller: less accurate headers.
	outdatedPart = 16

	// minAllowanceTime is how long an allowance lasts if its slice ends sooner, but its window does not. Smaller: more requests
	// for a bucket of a few minutes wait.
	minAllowanceTime = limit.Minute

	// A grant stays for grantGrace after its allowance, and for missingGrantGrace if the holder is missing. Larger: more memory
	// during a long split. Smaller: its unsent usage may be granted again as soon as a majority forms.
	grantGrace, missingGrantGrace = limit.Minute, limit.Day

	// orphanTime is how long the grants of a vanished holder count at least. It may have been removed from the pool while it runs.
	// Smaller: it may not have noticed that yet, and go on using its allowances.
	orphanTime = 1500 * limit.Millisecond

	// replacementTime is how long they count if no other enforcer takes its place. Larger: a dead enforcer withholds tokens for
	// longer. Smaller: its liveness probe may not have ended a frozen process yet, and a shorter split admits unsent usage again.
	replacementTime = limit.Minute

	// maxMissing bounds the missing holders that a node remembers. Beyond it, all unknown ones count as missing.
	maxMissing = 64
)

// Delivery.
const (
	// window is the number of unacknowledged frames to one peer, of which scanWindow may be part of a
	// hand-over. Larger: a peer's socket overflows. Smaller: hand-overs take longer.
	window, scanWindow = 32, 12

	// timedFrames is the number of frames whose acknowledgement still measures the round trip.
	timedFrames = 4 * window

	// longQueue: once the queue for a peer is this long, further updates of the same record are merged into one. Larger: more
	// memory while a peer is silent. Smaller: more CPU.
	longQueue = 4096

	// ackTimeout is the shortest time after which a frame counts as lost, and queryTimeout a Query.
	ackTimeout, queryTimeout = 25 * limit.Millisecond, 10 * limit.Millisecond

	// recallTimeout is queryTimeout for a recall. Larger: one lost frame makes a request miss the 20 ms that Envoy waits by default.
	recallTimeout = 4 * limit.Millisecond

	// silentAfter is how long an owner may owe an answer before nodes send their changes to the backup too.
	silentAfter = 150 * limit.Millisecond

	// A node has at most maxQueries, and queryWindow of them are on their way.
	maxQueries, queryWindow = 1 << 16, 256

	// maxReportTime is how long a balance waits for a complete copy. Larger: during a stall, balances fill the queryWindow.
	maxReportTime = 400 * limit.Millisecond

	// maxQueryTime is how long a receipt waits for a keeper. It is above the time to replace a crashed one.
	maxQueryTime = 3 * limit.Second

	// A Sync is repeated after an eighth of the time since the view has changed, within these bounds.
	minSyncInterval, maxSyncInterval = 5 * limit.Millisecond, limit.Second

	// busyInterval and idleInterval are the times between two Ticks with and without open work.
	busyInterval, idleInterval = 5 * limit.Millisecond, 100 * limit.Millisecond
)

// Hand-overs.
const (
	// scanBatch is the number of records that one step of a hand-over looks at. Larger: requests wait longer
	// for the driver.
	scanBatch = 4096

	// manyRecords has two uses. A limit with more records than this is handed over after the other limits. And if the whole
	// table has more, its hand-over is paced, and pauses the sweep. Larger: a flooded limit is more likely to delay the other
	// limits. Smaller: more limits are sent last, together with the flooded one.
	manyRecords = 50_000

	// lateAck is how much slower than the fastest round trip an acknowledgement must be to slow a hand-over down. Larger:
	// requests wait longer behind it. Smaller: the jitter of a network slows it down.
	lateAck = 20 * limit.Millisecond

	// A slowed hand-over rests from minRest to maxRest between its steps. A larger maxRest: an overloaded pool may not finish
	// within its drain time. Smaller: with very little CPU, requests wait behind the hand-over.
	minRest, maxRest = 2 * limit.Millisecond, 100 * limit.Millisecond

	// restDecay: each step shortens the rest by about 1/128. Larger: hand-overs take longer. Smaller: more late answers.
	restDecay = 128

	// pauseTime is how long after its last records a hand-over still counts as running. It must be above maxRest.
	pauseTime = limit.Second

	// briefHandOver is how long a hand-over must have run to count as cut off. A stopping enforcer begins a hand-over whenever
	// it meets a new peer, even while it is telling the pool that it has stopped. Smaller: ordinary rollouts cause warnings.
	briefHandOver = 500 * limit.Millisecond

	// returnTime is how long a stopping enforcer must stay away before its hand-over counts as cut off. Smaller: a pause of that
	// enforcer causes a warning.
	returnTime = 5 * limit.Second
)

// The table.
const (
	// Parts is the number of parts of the table, each with its own lock.
	Parts    = 1 << partBits
	partBits = 8

	// activeTime is how long a node remembers the level of a counter after a request. It also sends such
	// records again if their owner crashes, so it must be above the time to notice that.
	activeTime = 5 * limit.Second

	// manyUnpacked is the number of unpacked records in a shard above which most are packed as soon as their changes are
	// delivered. Larger: more memory, and more work for the garbage collector. Smaller: frequent clients cost more CPU.
	manyUnpacked = 48

	// releaseInterval is the time between two searches for records that are no longer active. Larger: more memory.
	// Smaller: more CPU, because each search reads all active records.
	releaseInterval = activeTime / 2

	// stableTime is how long a view must be stable before a node deletes records that it does not keep. By
	// then their keepers have written them to disk.
	stableTime = 10 * limit.Second

	// formingTime is how long the views of enforcers that start together may differ. Larger: a new peer
	// gets more records twice. Smaller: it may lack a ban.
	formingTime = 3 * limit.Second

	// sweepTime is the time in which the sweep visits all records.
	sweepTime = 10 * limit.Second

	// sweepBatch is the number of unpacked records after which a Tick sweeps no further shard. After a change of the pool, all
	// records are due. Larger: a node with little CPU stalls, and peers take it for dead. Smaller: such a sweep takes longer.
	sweepBatch = 2048

	// sparePart: the memory for the packed records of a shard has room for an eighth more. Larger: it is copied more often.
	// Smaller: more memory.
	sparePart = 8

	// evictionSample is the number of records among which a full table evicts one.
	evictionSample = 8

	// maxEvictions bounds the evictions for one new record. They also make up for shards and limits that had no victim.
	// Larger: a request can take longer. Smaller: two floods at once make the table grow.
	maxEvictions = 4
)
