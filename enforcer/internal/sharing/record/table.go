package record

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/room"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// record is this node's copy of the rows of one counter.
type record struct {
	key       limit.Key
	rows      rows
	room      *room.Limit
	*activity // nil while nothing happens

	// untold is how many tokens have changed since the owner last sent the record to all nodes, or told package lease.
	untold limit.Amount
	told   uint64 // stamp of the last row that it sent then

	checkAt limit.Instant // when the sweep has something to do
	index   int32         // in shard.list; -1 after its removal
	epoch   uint32        // of the view in which the sweep saw it last
	unsaved bool          // is in shard.unsaved
	holding bool          // is in shard.holding

	unexported bool // is in shard.unexported
}

// activity is the state of a record that is in use, or on its way to another node.
type activity struct {
	cached  reading       // its rule is nil if the rows have changed
	usedAt  limit.Instant // of the last request
	firstAt limit.Instant // of the first request

	dirty    bool // is in shard.dirty
	asks     bool // the next round asks the owner for news
	tellAll  bool // the next round sends the changes to all nodes
	resends  bool // the next round sends all rows, because the owner has changed
	answered bool // the owner has acknowledged a frame
	inFlight int32

	unsent          limit.Amount // tokens that have changed since the last round
	sent, delivered uint64       // stamps up to which rows are queued, and acknowledged
	latest          uint64       // stamp of the last change
	sentAt          limit.Instant
	askedAt         limit.Instant // when this node last asked the owner for news
	waitUntil       limit.Instant // before then, only package lease sends the changes; see AddLeased

	// have is the stamp up to which this node has the rows of the keeper haveFrom.
	have     uint64
	haveFrom int32

	// fetching and fetched are epochs of the view, see Known.
	fetching, fetched uint32
	confirmation      *Query // see Confirmed

	refund *pendingRefund

	// copies are the nodes beside the keepers that have got open holds from this node, see stalecopies.go.
	copies []staleCopy
}

// shard is a part of the records, with its own lock.
type shard struct {
	mu      sync.Mutex
	records map[limit.Key]*record
	list    []*record // in an order that makes simulations repeatable

	stamp uint64        // counts the changes of rows
	since limit.Instant // of the newest cell of this process, so that no two are equal

	active  []*record // with an activity
	dirty   []*record // with changes for other nodes
	holding []*record // with open holds
	unsaved []*record
	saved   uint64       // stamp up to which AppendChanges has returned the rows
	dueAt   atomic.Int64 // when to send the dirty records; limit.Never without any

	releaseAt limit.Instant // when the sweep next looks for activities to release
	refunds   bool          // a record has asked its owner because of a pending refund, so the sweep must repeat that

	// For a database.
	unexported []*record
	exported   uint64 // stamp up to which TakeChanges has returned the rows
	voided     []voided
	unwritten  uint64

	holds   holdCount
	evicted uint64
}

// PartOf returns the number of the part that has a key. The Parts are in the order of their keys.
func PartOf(k limit.Key) int { return int(k.Hi >> (64 - partBits)) }

func (n *Node) shardOf(k limit.Key) *shard { return &n.shards[PartOf(k)] }

// open returns the record of a key, and creates it if necessary. A full table evicts another one.
func (n *Node) open(now limit.Instant, sh *shard, key limit.Key, rule *Rule) *record {
	r := sh.records[key]
	if r != nil {
		return r
	}
	part := n.recordRoom.Of(rule.Limit, rule.Variant)
	if n.full(sh) && n.evict(now, sh, key, part) && n.full(sh) {
		n.evict(now, sh, key, part) // shards without a victim have grown
	}
	part.Add(1)
	if sh.records == nil {
		sh.records = map[limit.Key]*record{}
	}
	r = &record{key: key, room: part, index: int32(len(sh.list))}
	sh.records[key], sh.list = r, append(sh.list, r)
	n.count.Add(1)
	return r
}

// remove deletes a record. Queues skip it when they get to it.
func (n *Node) remove(sh *shard, r *record) {
	last := sh.list[len(sh.list)-1]
	sh.list[r.index], last.index = last, r.index
	sh.list[len(sh.list)-1] = nil
	sh.list, r.index, r.rows = sh.list[:len(sh.list)-1], -1, nil
	delete(sh.records, r.key)
	n.count.Add(-1)
	r.room.Add(-1)
}

// full reports whether a shard may not grow. One with less than its equal part always may.
func (n *Node) full(sh *shard) bool {
	return n.count.Load() >= n.maxRecords && int64(len(sh.list)) > n.maxRecords/Parts
}

// evict makes room for a key, and reports whether it removed a record. Of the limits that have to give one up, the record
// with the smallest used part of its burst in a sample goes. Records that other nodes keep count less.
func (n *Node) evict(now limit.Instant, sh *shard, key limit.Key, part *room.Limit) bool {
	const copyWeight = 1.0 / untoldPart
	if n.recordRoom.Spares(now, n.count.Load()-n.maxRecords) {
		return false
	}
	v := n.view.Load()
	isCopy := func(r *record) bool { return !v.keeps(r.key) && r.quiet() }
	slots := room.Slots{
		Len: len(sh.list), Key: key, Sample: evictionSample,
		Limit: func(i int) *room.Limit { return sh.list[i].room },
		Worth: func(i int) float64 {
			if r := sh.list[i]; isCopy(r) {
				return n.usedPart(now, r) * copyWeight
			}
			return n.usedPart(now, sh.list[i])
		},
	}
	i := n.recordRoom.Victim(now, part, &slots)
	if i < 0 && n.count.Load() >= 2*n.maxRecords+Parts {
		i = slots.Largest()
	}
	if i < 0 {
		return false
	}
	victim := sh.list[i]
	if !victim.room.Deleted() && !isCopy(victim) && n.usedPart(now, victim) > 0 {
		sh.evicted++
		victim.room.NoteLost(now)
	}
	n.noteUnwritten(now, sh, victim, true)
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

// quiet reports whether other nodes have acknowledged all that they need from a record.
func (r *record) quiet() bool {
	return r.activity == nil || !r.dirty && r.inFlight == 0 && r.refund == nil
}

// activate gives a record an activity. Its rows count as delivered: hand-overs send those that are not.
func (sh *shard) activate(r *record) {
	if r.activity == nil {
		r.activity = &activity{sent: sh.stamp, delivered: sh.stamp}
		sh.active = append(sh.active, r)
	}
}

// read returns the level of a record, under the rule of its latest rows.
func (n *Node) read(now limit.Instant, r *record) reading {
	if r.activity == nil {
		return r.rows.read(now, limit.Never, n.own.Load())
	}
	if r.cached.rule == nil || now >= r.cached.validUntil {
		r.cached = r.rows.read(now, limit.Never, n.own.Load())
	}
	return r.cached
}

// readFor is read for a level that the caller converts to a rule. Another start day needs the time of the last use, which
// requests do not update in the cache.
func (n *Node) readFor(now limit.Instant, r *record, rule *Rule) reading {
	if r.activity != nil && r.cached.rule != nil && r.cached.rule.beginsOnAnotherDay(rule) {
		r.cached.rule = nil
	}
	return n.read(now, r)
}

// stateUnder returns the state of a record under a rule, and changes nothing. R may be nil.
func (n *Node) stateUnder(now limit.Instant, r *record, rule *Rule) decide.State {
	if r == nil {
		return decide.State{}
	}
	l := n.readFor(now, r, rule)
	l.convert(rule, now)
	return l.state
}

// use returns the record for a request. Its cached level has the rule of the request, unless that only bills.
func (n *Node) use(now limit.Instant, sh *shard, key limit.Key, rule *Rule) *record {
	r := n.open(now, sh, key, rule)
	sh.activate(r)
	if r.usedAt = now; r.firstAt == 0 {
		r.firstAt = now
	}
	if rule.equal(r.cached.rule) && now < r.cached.validUntil || rule.OnlyBills() {
		return r
	}
	old := n.readFor(now, r, rule).rule
	r.cached.convert(rule, now)
	if old != nil && old.Params != rule.Params { // from now on the counter refills by the new rule, at all nodes
		c := n.ownCell(now, sh, r, rule)
		c.add(now, 0)
		c.at = max(c.at, now) // if the rule returns within a slice, its cell must become the latest one again
		n.changed(now, sh, r, c, 0)
	}
	return r
}

// ownCell returns the cell to which this process adds usage now. It has room for another hold.
func (n *Node) ownCell(now limit.Instant, sh *shard, r *record, rule *Rule) *row {
	covered := n.cellsBeginAt(r, rule)
	for i := len(r.rows) - 1; i >= 0 && r.rows[i].end > now; i-- {
		if c := &r.rows[i]; c.own && c.since >= covered && c.rule.equal(rule) && c.hasRoom() {
			if r.rows.hides(now, c) {
				break
			}
			return c
		}
	}
	return n.newCell(now, sh, r, rule)
}

// cellsBeginAt returns the earliest beginning of a cell that can still take usage.
func (n *Node) cellsBeginAt(r *record, rule *Rule) limit.Instant {
	if rule.OnlyBills() {
		return r.rows.resetAt()
	}
	return max(r.rows.coveredUntil(), limit.Instant(n.cellsFrom.Load()))
}

// newCell adds an empty cell of this process to a record.
func (n *Node) newCell(now limit.Instant, sh *shard, r *record, rule *Rule) *row {
	rule = r.rows.shared(rule)
	sh.since = max(now, n.cellsBeginAt(r, rule), sh.since+1, imported+1)
	c := row{kind: cell, rule: rule, end: rule.sliceEnd(now), since: sh.since, writer: n.writer, at: now, own: true}
	i, _ := r.rows.find(&c)
	r.rows = slices.Insert(r.rows, i, c)
	return &r.rows[i]
}

// changed notes that this process has changed a row. Tokens is the rough size of the change, for its urgency.
func (n *Node) changed(now limit.Instant, sh *shard, r *record, changed *row, tokens limit.Amount) {
	sh.activate(r)
	sh.stamp++
	changed.stamp, changed.from = sh.stamp, self
	n.noteChange(sh, r, changed)
	n.schedule(now, sh, r, changed.rule, tokens)
}

// noteChange lists a record for the disk, the database and the sweep.
func (n *Node) noteChange(sh *shard, r *record, changed *row) {
	r.checkAt = 0
	if n.saves && !r.unsaved {
		r.unsaved, sh.unsaved = true, append(sh.unsaved, r)
	}
	n.listChange(sh, r)
	sh.trackHolds(r, changed)
}

func (sh *shard) trackHolds(r *record, changed *row) {
	if !r.holding && (len(changed.openHolds()) > 0 || changed.kind == receipt) {
		r.holding, sh.holding = true, append(sh.holding, r)
	}
}

// merge adds rows of another node, or receipts and resets of this one. It passes on what has changed.
func (n *Node) merge(now limit.Instant, sh *shard, r *record, in rows, from int32) (changed bool) {
	sum := limit.Amount(0)
	for i := range in {
		row := &in[i]
		row.stamp, row.from, row.rule = sh.stamp+1, from, r.rows.shared(row.rule)
		n.keepVoided(sh, r, row, from != database)
		tokens, isNew := r.rows.merge(row)
		if from != self && row.kind == cell && row.end > now && (isNew && row.since < r.rows.coveredUntil() && !row.rule.OnlyBills() || row.since < r.rows.resetAt()) {
			n.correctWriter(sh, r, row, from)
		}
		if !isNew {
			continue
		}
		sh.activate(r)
		sh.stamp++
		changed, sum, r.cached.rule = true, sum.Add(tokens), nil
		r.tellAll = r.tellAll || row.kind == reset
		n.noteChange(sh, r, row)
		if row.kind == receipt && !n.awaitsOtherPools(now, r, row) {
			n.absorb(now, sh, r, row, 0)
		}
	}
	if changed {
		n.applyRefund(now, sh, r, sum)
		rule := in[len(in)-1].rule
		if rule.OnlyBills() {
			rule = in.latestRule()
		}
		if n.scheduleMerged(now, sh, r, rule, sum, from); !rule.OnlyBills() {
			n.banAfterMerge(now, sh, r, in)
		}
	}
	return changed
}

// correctWriter sends a record to a peer that still writes to a cell from before a reset or checkpoint. Such a cell
// no longer adds to the level.
func (n *Node) correctWriter(sh *shard, r *record, c *row, from int32) {
	if p := n.peer(from); p != nil && p.writer == c.writer {
		p.enqueue(sh, r, 0, false)
	}
}
