package record

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/overtaking"
)

// record is this node's copy of the entries of one counter.
type record struct {
	key       limit.Key
	entries   entries
	memory    *memquota.Limit
	*activity // nil while nothing happens

	// untold is how many tokens have changed since the owner last sent the record to all nodes, or recalled its allowances.
	untold limit.Amount
	told   uint64 // stamp of the last entry that it sent then

	allowance allowance // of this node
	grants    []grant   // one for each holder

	checkAt limit.Instant // when the sweep has something to do
	gap     gap           // among the packed records
	index   int32         // in store.slots; -1 after its removal
	epoch   uint32        // of the view in which the sweep saw it last
	unsaved bool          // is in shard.unsaved
	holding bool          // is in shard.holding

	unexported bool // is in shard.unexported
}

// activity is the state of a record that is in use, or on its way to another node.
type activity struct {
	cached  reading       // its rule is nil if the entries have changed
	usedAt  limit.Instant // of the last request, or earlier; see keepActive
	firstAt limit.Instant // of the first request

	dirty    bool // is in shard.dirty
	asks     bool // the next round asks the owner for news
	tellAll  bool // the next round sends the changes to all nodes
	resends  bool // the next round sends all entries, because the owner has changed
	answered bool // the owner has acknowledged a frame

	unsent          limit.Amount // tokens that have changed since the last round
	sent, delivered uint64       // stamps up to which entries are queued, and acknowledged
	latest          uint64       // stamp of the last change
	sentAt          limit.Instant
	askedAt         limit.Instant // when this node last asked the owner for news
	waitUntil       limit.Instant // before then, only package lease sends the changes; see AddLeased

	// have is the stamp up to which this node has the entries of the keeper haveFrom.
	have     uint64
	haveFrom int32

	inFlight int32 // among the other small fields, so that an activity fits a block of 256 bytes

	// fetching and fetched are the epochs of the views in which Known last began, and finished, fetching the record.
	fetching, fetched uint32
	confirmation      *Query // see Confirmed

	recall *recall
	refund *pendingRefund
	fresh  freshCopies

	// copies are the nodes, other than the keepers, to which this node has sent open holds. They need the settlements too.
	copies []staleCopy
}

// shard is a part of the records, with its own lock.
type shard struct {
	mu sync.Mutex
	store

	stamp  uint64        // counts the changes of entries
	since  limit.Instant // of the newest cell of this process, so that no two are equal
	serial uint32        // of the last AllowanceRequest
	latest overtaking.Latest

	dirty   []*record // with changes for other nodes
	holding []*record // with open holds
	unsaved []*record
	saved   uint64       // stamp up to which AppendChanges has returned the entries
	dueAt   atomic.Int64 // when to send the dirty records; limit.Never without any

	releaseAt limit.Instant // when the sweep next looks for activities to release
	refunds   bool          // a record has a pending refund, which the sweep must repeat or drop

	// For a database.
	unexported     []*record
	exported       uint64 // stamp up to which TakeChanges has returned the entries
	voided         []voided
	evictedEntries []Row // for TakeChanges
	unwritten      uint64

	unknown map[limit.Key]entries // see unknown.go

	holds   holdCount
	evicted uint64
}

// PartOf returns the index of the shard that holds a key. Each shard has one range of keys, in ascending order.
func PartOf(k limit.Key) int { return int(k.Hi >> (64 - partBits)) }

func (n *Node) shardOf(k limit.Key) *shard { return &n.shards[PartOf(k)] }

// with calls f with the record of a key, if there is one, under the lock of its shard. f may change the record.
func (n *Node) with(key limit.Key, f func(*shard, *record)) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if r := sh.find(key); r != nil {
		f(sh, r)
	}
}

// inspect calls f with the record of a key, if there is one, under the lock of its shard. It leaves a packed record packed,
// so f must not change the record or keep it.
func (n *Node) inspect(key limit.Key, f func(*shard, *record)) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if r := sh.look(key); r != nil {
		f(sh, r)
	}
}

// ifActive calls f with the record of a key under the lock of its shard, but only if the record is active: recently used, or
// being sent to a peer.
func (n *Node) ifActive(key limit.Key, f func(*shard, *record)) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if r := sh.active(key); r != nil {
		f(sh, r)
	}
}

// open returns the record of a key, and creates it if necessary. If the table is full, open first tries to evict other records.
func (n *Node) open(now limit.Instant, sh *shard, key limit.Key, rule *Rule) *record {
	r := sh.find(key)
	if r != nil {
		return r
	}
	part := n.recordRoom.Of(rule.Limit, rule.Variant)
	for range maxEvictions {
		if !n.full(sh) || !n.evict(now, sh, key, part) {
			break
		}
	}
	if rule.NeverRenews() {
		part.Pin()
	}
	part.Add(1)
	n.count.Add(1)
	n.countCredits(part, 1)
	return sh.add(key, part)
}

// remove deletes a record, and frees its share of the memory quota. Pending work that still points to the record will skip it.
func (n *Node) remove(sh *shard, r *record) {
	sh.delete(r)
	n.count.Add(-1)
	r.memory.Add(-1)
	n.countCredits(r.memory, -1)
}

// full reports whether a new record in a shard calls for an eviction: the node is at MaxRecords, and the shard has more than
// its equal part of them.
func (n *Node) full(sh *shard) bool {
	return n.count.Load() >= n.maxRecords && int64(sh.len()) > n.maxRecords/Parts
}

// evict makes room for a new key, and reports whether it removed a record. The memory quotas say which limits must give one
// up. From a sample of their records, it picks the one that has used the smallest part of its burst. It prefers copies of
// records that other nodes keep, because no usage is lost with them. It never picks spent credits, see credits.go.
func (n *Node) evict(now limit.Instant, sh *shard, key limit.Key, part *memquota.Limit) bool {
	const copyWeight = 1.0 / untoldPart
	if n.recordRoom.Spares(now, n.count.Load()-n.maxRecords) {
		return false
	}
	v := n.view.Load()
	isCopy := func(r *record) bool { return !v.keeps(r.key) && r.quiet() }
	slots := memquota.Slots{
		Len: sh.len(), Key: key, Sample: evictionSample, Excess: n.count.Load() - n.maxRecords,
		Limit: func(i int) *memquota.Limit {
			if l := sh.memoryAt(i); !l.IsPinned() || l.Deleted() {
				return l
			}
			return nil
		},
		Worth: func(i int) float64 {
			r := sh.peek(i)
			if isCopy(r) {
				return n.usedPart(now, r) * copyWeight
			}
			return n.usedPart(now, r)
		},
	}
	i := n.recordRoom.Victim(now, part, &slots)
	if i < 0 && n.count.Load() >= 2*n.maxRecords+Parts {
		i = slots.Largest()
	}
	if i < 0 {
		return false
	}
	victim := sh.unpack(i)
	if !victim.memory.Deleted() && !isCopy(victim) && n.usedPart(now, victim) > 0 {
		sh.evicted++
		victim.memory.NoteLost(now)
	}
	n.keepChanges(sh, victim)
	n.remove(sh, victim)
	return true
}

// usedPart returns the part of its burst that a counter has used.
func (n *Node) usedPart(now limit.Instant, r *record) float64 {
	l := n.read(now, r)
	if l.rule == nil {
		return 0
	}
	return float64(l.rule.Params.Used(l.state, now)) / float64(l.rule.Params.Burst())
}

// quiet reports whether a record has no unfinished work: all its changes are sent and acknowledged, and no refund or recall is
// pending.
func (r *record) quiet() bool {
	if r.activity == nil {
		return true
	}
	return !r.dirty && r.inFlight == 0 && r.refund == nil && r.recall == nil
}

// activate makes a record active: it attaches the state needed to use and replicate it. The existing entries are treated as
// already sent, because a hand-over sends any that a peer lacks.
func (sh *shard) activate(r *record) {
	if r.activity == nil {
		r.activity = sh.newActivity()
		r.sent, r.delivered = sh.stamp, sh.stamp
	}
}

// needsActivity reports whether a record must stay active: it was used recently, or has unfinished work with other nodes.
func (r *record) needsActivity(now limit.Instant) bool {
	if r.activity == nil {
		return false
	}
	return !r.quiet() || len(r.copies) > 0 || now.Sub(r.usedAt) < activeTime
}

// putAway saves the memory of an idle record: it makes the record inactive and packs it if possible, or deletes it if it is
// empty. It leaves a record alone that must stay active. The caller must not use r afterwards.
func (n *Node) putAway(now limit.Instant, sh *shard, r *record) {
	if r.index < 0 || r.needsActivity(now) {
		return
	}
	if r.activity != nil {
		sh.dropActivity(r)
	}
	if len(r.entries) == 0 {
		n.remove(sh, r)
	} else {
		sh.pack(r)
	}
}

// putAwayEarly packs an idle record ahead of the sweep, while it is still in the processor's cache. It skips these:
//   - A large record, which would take long to pack.
//   - One that is sent to all nodes, because its activity limits how often.
//   - One that this node does not keep. Its view may be about to change, and until then only the activity protects the record.
func (n *Node) putAwayEarly(now limit.Instant, sh *shard, r *record) {
	if len(r.entries) <= crowdedEntries && r.told == 0 && n.view.Load().keeps(r.key) {
		n.putAway(now, sh, r)
	}
}

// read returns the level of a record, under the rule of its latest entries.
func (n *Node) read(now limit.Instant, r *record) reading {
	if r.activity == nil {
		return r.entries.read(now, limit.Never, n.own.Load())
	}
	if r.cached.rule == nil || !r.cached.isValid(now) {
		r.cached = r.entries.read(now, limit.Never, n.own.Load())
	}
	return r.cached
}

// readFor returns the level of a record, for a caller that will convert it to rule. It recomputes the cached level if rule
// has other periods: that conversion needs the time of the last use, which requests do not update in the cache.
func (n *Node) readFor(now limit.Instant, r *record, rule *Rule) reading {
	if r.activity != nil && r.cached.rule != nil && !r.cached.rule.SamePeriods(rule) {
		r.cached.rule = nil
	}
	return n.read(now, r)
}

// stateUnder returns the state of a record under a rule, and changes nothing. r may be nil.
func (n *Node) stateUnder(now limit.Instant, r *record, rule *Rule) decide.State {
	if r == nil {
		return decide.State{}
	}
	l := n.readFor(now, r, rule)
	l.convert(rule, now)
	return l.state
}

// use finds or creates the record of a key, and prepares it for a request. The lock of the shard must be held.
func (n *Node) use(now limit.Instant, sh *shard, key limit.Key, rule *Rule) *record {
	r := n.open(now, sh, key, rule)
	n.prepare(now, sh, r, rule)
	return r
}

// prepareBriefly is like prepare, but does not keep the record active after the request. An active record is sent again if its
// owner crashes. That is unnecessary if this node is a keeper of the record. It is also unnecessary for a request that uses an
// allowance, because a new owner asks all enforcers for their entries before it grants tokens.
func (n *Node) prepareBriefly(now limit.Instant, sh *shard, r *record, rule *Rule) {
	sh.keepActive(now, r, 0)
	usedAt := r.usedAt
	n.prepare(now, sh, r, rule)
	r.usedAt = usedAt
}

// keepActive keeps a record active for at least the given time. While the shard has few unpacked records, it stays for the whole
// activeTime, so that its next request need not unpack it.
func (sh *shard) keepActive(now limit.Instant, r *record, atLeast limit.Span) {
	sh.activate(r)
	if len(sh.unpacked) <= manyUnpacked {
		atLeast = activeTime
	}
	r.usedAt = max(r.usedAt, now.Add(atLeast-activeTime))
}

// prepare makes a record active, and brings its cached level up to date under the rule of a request. A rule that only bills
// leaves the level alone.
func (n *Node) prepare(now limit.Instant, sh *shard, r *record, rule *Rule) {
	sh.activate(r)
	r.usedAt = now
	if r.firstAt == 0 {
		r.firstAt = now
	}
	isCurrent := rule.equal(r.cached.rule) && r.cached.isValid(now)
	if isCurrent || rule.OnlyBills() {
		return
	}
	old := n.readFor(now, r, rule).level
	r.cached.convert(rule, now)
	if old.rule != nil && old.rule.Params != rule.Params {
		n.followRequest(now, sh, r, old, rule)
		n.beginRecall(now, r)
	}
}
