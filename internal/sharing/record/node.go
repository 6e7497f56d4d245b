package record

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

const self = pool.Self

// Options configure a Node.
type Options struct {
	Name        limit.NodeID
	Incarnation uint64         // differs for each start of the node
	MaxRecords  int            // also bounds the open holds of this process
	Room        *memquota.Plan // divides MaxRecords among namespaces and limits; may be nil

	// Saves makes the node track changed records, so that AppendChanges can return them for a file.
	Saves bool

	// Wake makes the driver call Tick now, and Hurry makes it call Flush. They may run under a lock, so they
	// must not block and must not call the Node.
	Wake, Hurry func()
}

// Node has the records of one node, and shares them with its pool. The methods of pool.Protocol,
// Merge, GrantAllowance, TakeKnown and Stats belong to the driver, which calls one at a time. All others are safe
// for concurrent use.
type Node struct {
	incarnation, writer uint64
	maxRecords          int64
	saves               bool
	wake, hurry         func()

	recordRoom, holdRoom, creditRoom *memquota.Table

	shards    [Parts]shard
	count     atomic.Int64 // records in all shards
	credits   atomic.Int64 // records that count credits
	holds     atomic.Int64 // open holds of this process, about
	dueAt     atomic.Int64 // earliest shard.dueAt
	tickAt    atomic.Int64 // when the driver calls Tick, at the latest
	cellsFrom atomic.Int64 // see CloseCells
	view      atomic.Pointer[view]
	bans      atomic.Pointer[Bans]
	pardons   atomic.Pointer[Pardons]
	own       atomic.Pointer[OwnRules]
	stored    atomic.Pointer[Stored] // nil without a database
	lacking   atomic.Bool            // see Lacking

	hasFutureUsage atomic.Bool
	leap           atomic.Pointer[leap] // the last one, or nil

	watchdog pool.Watchdog
	inbox    inbox
	census   census
	progress progress

	// The rest belongs to the driver.
	pool      *pool.View
	peers     []*peer // the reachable ones, by number
	byAddr    map[string]*peer
	header    []byte
	digest    uint64 // of the view
	changedAt limit.Instant
	synced    bool        // all enforcers have answered Sync in this view
	settled   *ring.Table // of the last earlier view in which all records had reached their keepers, or nil

	drained       []uint64      // leaving peers that have sent the usage of their allowances
	vanishedAt    limit.Instant // when a holder last went missing
	watchesSince  limit.Instant // when this node was last alone, in a minority or frozen
	awaitedOwners int           // how many peers could own records before vanishedAt

	queries  queries
	sweeper  sweeper
	decoder  decoder
	received frame
	outgoing entries // see withGrants
	buffer   []byte
	stats    Stats
}

// Stats describe a Node.
type Stats struct {
	Records int    // now
	Evicted uint64 // records with usage that a full table has removed

	// OpenHolds and ExpiredHolds are of the records that this node owns, as of the last second.
	OpenHolds    int
	ExpiredHolds uint64

	// Over has the tokens that Gossip has admitted above each limit, of the records that this node owns.
	Over map[uint64]float64
}

// New returns a Node without peers.
func New(o Options) *Node {
	n := &Node{
		incarnation: o.Incarnation, writer: writerOf(o.Name, o.Incarnation), maxRecords: int64(o.MaxRecords), saves: o.Saves,
		recordRoom: o.Room.NewGrowingTable(), holdRoom: o.Room.NewTieredTable(), creditRoom: o.Room.NewTable(),
		wake: o.Wake, hurry: o.Hurry, pool: pool.Alone(), synced: true, stats: Stats{Over: map[uint64]float64{}},
	}
	for i := range n.shards {
		n.shards[i].dueAt.Store(int64(limit.Never))
	}
	n.census.finishRound()
	n.SetBans(nil)
	n.SetPardons(nil)
	n.dueAt.Store(int64(limit.Never))
	n.view.Store(&view{table: n.pool.Table(), nodes: 1, epoch: 1, complete: allPartitions()})
	return n
}

// writerOf returns the ID that marks the cells written by one process. incarnation identifies the start of the node, so a
// restarted node gets a new ID.
func writerOf(name limit.NodeID, incarnation uint64) uint64 { return incarnation ^ ring.Hash(name) }

// Clear removes all records, because a new hash seed changes their keys.
func (n *Node) Clear() {
	n.lacking.Store(n.stored.Load() != nil)
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for sh.len() > 0 {
			n.remove(sh, sh.unpack(sh.len()-1))
		}
		sh.voided = nil
		sh.unknown = nil
		sh.evictedEntries = nil
		sh.mu.Unlock()
	}
}

// CloseCells makes this process write further usage to new cells. Call it when a limit begins to have records: nodes are about
// to write its earlier usage as checkpoints, which would hide usage added to older cells.
func (n *Node) CloseCells(now limit.Instant) { n.cellsFrom.Store(int64(now)) }

// Len returns the number of records.
func (n *Node) Len() int { return int(n.count.Load()) }

// Tick does the periodic work: it resends lost frames, sweeps the records, and sends what is due. It returns the longest time
// until the next call.
func (n *Node) Tick(now limit.Instant, out pool.Outbox) (next limit.Span) {
	n.tickAt.Store(0) // requests need not wake the driver now
	n.watchFreezes(now)
	n.forgetMissing(now)
	for _, p := range n.peers {
		n.resendLost(now, p)
	}
	n.queries.examined = 0
	n.sweep(now, n.view.Load())
	n.Flush(now, out)
	next = idleInterval
	if !n.synced || len(n.queries.list) > 0 {
		next = busyInterval
	}
	for _, p := range n.peers {
		next = min(next, p.untilDue(now))
	}
	n.tickAt.Store(int64(now.Add(next)))
	next = max(0, min(next, limit.Instant(n.dueAt.Load()).Sub(now)))
	n.tickAt.Store(int64(now.Add(next)))
	return next
}

// Flush sends peers everything that is due: changed entries, queries, Sync messages and acknowledgements.
func (n *Node) Flush(now limit.Instant, out pool.Outbox) {
	v := n.view.Load()
	n.queueDue(now, v)
	n.sendQueries(now, v, out)
	for _, p := range n.peers {
		n.sendEntries(now, v, p, out)
		n.sendSync(now, v, p, out)
		n.sendAcks(now, p, out)
		n.finishFrame(now, p, out)
		if len(p.unacked) > 0 {
			n.needTick(now.Add(ackTimeout))
		} else {
			p.backoff.Cancel()
		}
	}
}

// needTick wakes the driver if its next Tick is planned for later than by.
func (n *Node) needTick(by limit.Instant) {
	if int64(by) < n.tickAt.Load() && n.tickAt.Swap(0) != 0 {
		n.wake()
	}
}

// HasWaiters reports whether requests may be waiting for frames, here or at a peer. It assumes so for a second after this node
// has worked on a Query.
func (n *Node) HasWaiters(now limit.Instant) bool { return now.Sub(n.queries.lastAt) < limit.Second }

// Status reports whether this node has received its records from its peers (Joined), and whether it has nothing left to send,
// so that it may stop (Drained).
func (n *Node) Status() pool.Status {
	drained := limit.Instant(n.dueAt.Load()) == limit.Never && len(n.queries.list) == 0 && !slices.ContainsFunc(n.peers, (*peer).busy)
	return pool.Status{Joined: n.synced, Drained: drained}
}

// Stats returns the current statistics.
func (n *Node) Stats() Stats {
	s := n.stats
	s.Records = n.Len()
	s.Over = maps.Clone(s.Over)
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		s.Evicted += sh.evicted
		sh.mu.Unlock()
	}
	return s
}
