package engine

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/engine/internal/costs"
	"github.com/sluice-dev/sluice/internal/engine/internal/limitstats"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

const (
	// Tick removes up to expireBudget idle counters every expireEvery. That is 2.5 million per
	// second, more than a node can create.
	expireBudget = 50_000
	expireEvery  = 20 * limit.Millisecond

	// After a pass that has removed fewer than fewExpired counters, the next one waits for calmExpireEvery. Each pass
	// reads all shards, which would take a twentieth of the CPU time of a quiet node.
	fewExpired      = 32
	calmExpireEvery = gossip.Idle

	// This node owns at most a quarter of MaxKeys counters, or minLedgers if that is more.
	ledgerPart, minLedgers = 4, 1024

	// At most a quarter of MaxKeys counters can have exact sharing, or minExact if that is more.
	// They use five times as much memory as others.
	exactPart, minExact = 4, 250_000
)

// Options configure an Engine.
type Options struct {
	// Node is the name of this node in the pool. Required.
	Node limit.NodeID

	// MaxKeys is the maximum number of counters. The default is account.DefaultMaxKeys.
	MaxKeys int

	// Seed is the hash seed that this node proposes to the pool, and Born the time when the node
	// started. Both may also be stored ones, see gossip.Seed.AfterRestart.
	Seed match.Seed
	Born limit.Instant

	// Incarnation is a random number that identifies this start of the node. With 0, it is taken from Seed, which must then
	// be random.
	Incarnation uint64

	common match.Seed // see ProposeCommonSeed

	// KeepOwn tracks the tokens that clients use at this node, and the changes of holds, so that a storage can fetch them
	// with Storage.Changes.
	KeepOwn bool

	// KeepLevels lists the levels of counters without records, for Storage.Changes. It needs KeepOwn.
	KeepLevels bool

	// KeepRecords lists the changes of usage records, see Engine.Records. TakeOwn then omits their counters.
	KeepRecords bool

	// NoRecordFile means that only a database stores the records. KeepRecords then lists no changes for a file.
	NoRecordFile bool

	// KeepNames keeps the names of clients, see Engine.Names.
	KeepNames bool

	// Guest makes this node use the counters of the pool without owning any, see gossip.Options.
	Guest bool

	// FailOpen makes limits on requests in flight admit while this node is in a minority, unless their
	// policy sets onUnreachable.
	FailOpen bool

	// Tallies starts the protocol for Engine.Tallies, which counts hits as envoyproxy/ratelimit does.
	Tallies bool

	// Wake is called when the node has something to send before the next Tick is due. It may be
	// nil. Decide calls it, so it must not block, and must not call the Engine.
	Wake func()

	// Hurry is called when a request waits for the answer of another node. The driver then has to
	// call Flush. Otherwise it is like Wake.
	Hurry func()
}

// Engine is one node, as front ends see it: it decides requests, and ends their holds. Each other kind of caller has a type of
// its own for the same node. All are safe for concurrent use. Create one with New.
type Engine struct{ core }

// Driver is a node as its driver sees it, which gives it the time, the frames of peers, the view of the pool and the policies.
type Driver struct{ *core }

// Storage is a node as a storage sees it, which saves and restores its counts and their hash seed.
type Storage struct{ *core }

// Inspector is a node as operators see it: its statistics, dry runs, and the counters of single clients.
type Inspector struct{ *core }

// Driver returns the node for its driver.
func (e *Engine) Driver() Driver { return Driver{&e.core} }

// Storage returns the node for a storage.
func (e *Engine) Storage() Storage { return Storage{&e.core} }

// Inspector returns the node for operators.
func (e *Engine) Inspector() Inspector { return Inspector{&e.core} }

// core is the state of a node. Its few exported methods are for every kind of caller.
type core struct {
	savesRecords   bool
	store          *account.Store
	memory         *memquota.Plan
	meters         *meterTable
	index          ruleset.IndexCache
	backends       *backendSet
	scratches      sync.Pool     // of *scratch, see scratchFor
	failed         atomic.Uint64 // expressions that failed on a request
	withoutTable   atomic.Uint64 // see Report.WithoutTable
	refusedHolds   atomic.Uint64 // see HoldStats
	busyUntil      atomic.Int64  // an Instant, see OwnersAreBusy
	startedAt      atomic.Int64  // the Instant of the first SetPolicy
	olderPeerUntil atomic.Int64  // a limit.Instant, see MayHaveOlderPeer

	queues     queues
	names      *names.Table
	keepsNames bool

	// mu serializes the calls of drivers. Decide needs it only for slots, and for a limit that a caller
	// sends for the first time.
	mu        sync.Mutex
	gossip    *gossip.Node   // guarded by mu
	expireAt  limit.Instant  // guarded by mu
	usedSince limit.Instant  // since when this node has had usage without a break, see establishLocked
	carrier   gossip.Carrier // see carry; guarded by mu

	losses limitstats.Losses // guarded by mu
	clears uint64            // see Keys; guarded by mu
	joined bool              // guarded by mu

	// The protocols beside gossip, see protocols.go. All are guarded by mu.
	protocols protocolList
	lease     *lease.Node // Take, Undo and Look do not need mu
	holds     *lockedHolds
	fair      *fair.Node
	hitCounts *hitcount.Node
	records   *record.Node   // most methods do not need mu
	approvals *approval.Node // the same

	payments payments // guarded by mu

	recordingsBegun uint64       // see RecordingsBegun; guarded by mu
	restoredAt      atomic.Int64 // see NoteRestore

	ignoresGossipUntil limit.Instant // see lateGossipTime; guarded by mu

	costs                     costs.Averages
	peaks                     costs.Peaks                  // of the clients of queues for a model's tokens
	onUnpriced                func(*request.Quota, string) // see OnUnpriced; may be nil
	refunds                   limitstats.RefundCounts
	requestTick, requestFlush func() // Options.Wake and Options.Hurry; never nil
}

// ProposeCommonSeed replaces a random Seed by one that all enforcers of the pool propose, unless they have a stored one.
// Their records then merge, also if they start apart. Call it when Seed and Born are set.
func (o *Options) ProposeCommonSeed(common match.Seed) {
	o.Incarnation = binary.BigEndian.Uint64(o.Seed[8:])
	o.Born = gossip.CommonSeed(common, o.Born, binary.BigEndian.Uint16(o.Seed[:])).Born
	o.Seed = common
	o.common = common
}

// New returns an Engine without policies and peers.
func New(o Options) (*Engine, error) {
	plan := &memquota.Plan{}
	store, err := account.New(account.Options{MaxKeys: o.MaxKeys, Wake: o.Wake, KeepOwn: o.KeepOwn, Room: plan})
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	node := &Engine{store: store, memory: plan, savesRecords: o.KeepRecords}
	e := &node.core
	e.scratches.New = func() any { return newScratch() }
	e.meters = newMeterTable(store, o.Seed, &e.mu, &e.protocols)
	e.gossip, err = gossip.New(gossip.Options{
		Name: o.Node, Seed: gossip.Seed{Value: o.Seed, Born: o.Born}, Common: o.common, Incarnation: o.Incarnation, Guest: o.Guest,
		Counters: counters{e}, MaxHomes: max(minLedgers, store.Stats().MaxKeys/ledgerPart), Room: plan, KeepLevels: o.KeepLevels,
	})
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	e.requestTick, e.requestFlush = orNothing(o.Wake), orNothing(o.Hurry)
	e.records = record.New(record.Options{
		Name: o.Node, Incarnation: e.gossip.Life(), MaxRecords: store.Stats().MaxKeys, Room: plan,
		Saves: o.KeepRecords && !o.NoRecordFile, Wake: e.requestTick, Hurry: e.requestFlush,
	})
	e.lease, err = lease.New(lease.Options{
		Name: o.Node, Life: e.gossip.Life(), Params: counters{e}.params, Wake: o.Wake, Hurry: o.Hurry,
		MaxKeys: exactKeys(store.Stats().MaxKeys), Room: plan, Rule: e.RecordRule, Records: e.records, KeepLevels: o.KeepLevels,
		KeepsDebt: isSharedRate,
	})
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	e.holds = &lockedHolds{Mutex: &e.mu, protocols: &e.protocols, requestTick: e.requestTick, requestFlush: e.requestFlush}
	e.holds.Node = hold.New(hold.Options{Life: e.gossip.Life(), MaxHolds: exactKeys(store.Stats().MaxKeys), Room: plan, KeepChanges: o.KeepOwn})
	e.fair = fair.NewNode(e.gossip.Life())
	e.hitCounts = hitcount.New(store.Stats().MaxKeys)
	e.approvals = approval.New(e.requestTick, e.requestFlush)
	e.names = names.New(max(store.Stats().MaxKeys, minNames), plan)
	e.keepsNames = o.KeepNames
	e.payments = payments{byPayer: map[limit.Key]*moveQueue{}}
	e.holds.SetBuckets(e.lease)
	table := queueing.NewTable(plan, ring.Hash(limit.NodeID(fmt.Sprint(o.Node, "/", e.gossip.Life()))))
	e.backends = newBackendSet(backendSet{
		meters: e.meters, store: store, lease: e.lease, records: e.records, holds: e.holds, waiting: table, approvals: e.approvals,
		failOpen: o.FailOpen, savesRecords: o.KeepRecords,
	})
	e.queues = queues{table: table, backends: e.backends, store: store, requestTick: e.requestTick}
	e.registerProtocols()
	if o.Tallies {
		e.protocols.start(o.Born, hitcount.Version)
	}
	return node, nil
}

// orNothing returns f, or for nil a function that does nothing.
func orNothing(f func()) func() {
	if f == nil {
		return func() {}
	}
	return f
}

// exactKeys returns how many Exact counters a node may keep, given its maximum number of counters overall.
func exactKeys(all int) int { return min(all, max(minExact, all/exactPart)) }

// Room returns the memory quotas of this node: how many counters, records and holds each namespace and limit may have.
func (e Storage) Room() *memquota.Plan { return e.memory }

// MayWait reports whether a limit needs the owner of its counters or has a queue, so that Decide may return
// true.
func (e *Engine) MayWait() bool {
	rules := e.meters.rules()
	return rules.MayWait || rules.Queues
}

// HasSlots reports whether a policy limits requests in flight. Then a caller that sees the end of a
// request should take its slots with Reserve.
func (e *Engine) HasSlots() bool { return e.meters.rules().Slots }

// DomainHasSlots reports whether a policy of the named domain limits requests in flight.
func (e *Engine) DomainHasSlots(name string) bool {
	rules := e.meters.rules()
	if !rules.Slots {
		return false
	}
	domain := rules.Snapshot.Domain(name)
	return domain != nil && domain.HasSlots()
}
