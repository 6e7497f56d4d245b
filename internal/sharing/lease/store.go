package lease

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/overtaking"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// shard is a part of the counters, with its own lock.
type shard struct {
	mu      sync.Mutex
	ledgers table[ledger]
	holders table[holder]
	queues
	busy    atomic.Bool // the queues have work for the next round; readable without mu
	decided Decided
	evicted uint64
	latest  overtaking.Latest

	_ [64]byte // keeps the locks of two shards on different cache lines
}

// queues are the counters of a shard that wait for something.
type queues struct {
	urgent []limit.Key // holders for the next Flush: requests wait for their owner
	asks   []limit.Key // holders for the next round: their owner does not know the latest counts
	copies []limit.Key // ledgers for the next round: another node needs the latest version
	active []limit.Key // holders with tokens or standalone usage, which each sweep visits
	long   []longLease // by view, and then by the time to return them

	newRecalls []limit.Key // ledgers for the next Flush: requests wait for their leased tokens
	recalls    []limit.Key // the same ledgers afterwards, for each round until all nodes have answered

	unsaved []limit.Key // ledgers for TakeLevels
}

// hasWork reports whether a shard has Asks, Recalls or ledgers for the next round to send.
func (q *queues) hasWork() bool { return len(q.asks)+len(q.recalls)+len(q.copies) > 0 }

// shardOf returns the number of the shard for a counter.
func shardOf(k limit.Key) int { return int(k.Hi >> (64 - shardBits)) }

func (n *Node) shardOf(k limit.Key) *shard { return &n.shards[shardOf(k)] }

// ledger returns the ledger of a counter, and creates it if necessary. It returns nil if its
// limit has no room, and every candidate for eviction has leased tokens.
func (n *Node) ledger(now limit.Instant, sh *shard, id estimate.ID, p *decide.Params, rule *record.Rule) *ledger {
	l := sh.ledgers.find(id.Key)
	if l != nil {
		l.rescale(now, p)
		n.setRule(now, l, rule)
		return l
	}
	part := n.ledgerRoom.Of(id.Limit, id.Variant)
	if !n.makeRoom(now, sh, id.Key, part) {
		part.NoteRefused(now)
		return nil
	}
	l = sh.ledgers.add(id.Key, part)
	l.id = id
	l.params = p
	l.usedAt = now
	l.startedAt = now
	l.keepsDebt = n.keepsDebt(id)
	if rule == nil && n.adopting.Load() {
		n.leaveRecord(now, l)
	}
	n.setRule(now, l, rule)
	return l
}

// full reports whether a shard has no room for another counter, given how many the node (total) and the shard (inShard) have.
// All shards share Options.MaxKeys, but a shard with less than its equal part may always grow.
func (n *Node) full(total *atomic.Int64, inShard int) bool {
	return total.Load() >= n.maxKeys && int64(inShard) >= n.maxKeys/shardCount
}

// makeRoom reports whether a shard can add a ledger for the limit whose memory quota is part. If the shard is full, it first
// tries to evict other ledgers.
func (n *Node) makeRoom(now limit.Instant, sh *shard, k limit.Key, part *memquota.Limit) bool {
	if !n.full(&n.ledgerCount, sh.ledgers.len()) {
		return true
	}
	if !n.evict(now, sh, k, part) {
		return n.ledgerRoom.Admits(now, part, int(n.ledgerCount.Load()), int(n.maxKeys))
	}
	if n.full(&n.ledgerCount, sh.ledgers.len()) { // other shards have grown since their last eviction
		n.evict(now, sh, k, part)
	}
	return true
}

// evict makes room for a new ledger, and reports whether it removed one. The memory quotas say which limits must give one up.
// From a sample of their ledgers, it picks the one that has used the smallest part of its burst, or on a tie the least
// recently used. It spares ledgers with leased tokens, unless their limit is deleted.
func (n *Node) evict(now limit.Instant, sh *shard, k limit.Key, part *memquota.Limit) bool {
	i := n.ledgerRoom.Victim(now, part, &memquota.Slots{
		Len: sh.ledgers.slots, Key: k, Sample: evictionSample,
		Limit: func(i int) *memquota.Limit {
			s := sh.ledgers.at(uint32(i))
			if s.value.leased > 0 && !s.memory.Deleted() {
				s.value.expireLeases(now)
				if s.value.leased > 0 {
					return nil
				}
			}
			return s.memory
		},
		Worth: func(i int) float64 {
			const perSecond = 1e-15 // less than any token
			l := &sh.ledgers.at(uint32(i)).value
			return l.usedPart(now) - perSecond*now.Sub(l.usedAt).Duration().Seconds()
		},
	})
	if i < 0 {
		return false
	}
	victim := sh.ledgers.at(uint32(i))
	if victim.value.rule == nil && !victim.memory.Deleted() {
		sh.evicted++
	}
	if victim.value.usedPart(now) > 0 {
		victim.memory.NoteLost(now)
	}
	sh.ledgers.remove(victim.key)
	return true
}

// usedPart returns the fraction of the burst whose usage would be forgotten if the ledger were evicted. It is 0 for a
// counter with a record, because the record keeps the usage.
func (l *ledger) usedPart(now limit.Instant) float64 {
	if l.rule != nil {
		return 0
	}
	return float64(l.params.Used(l.state, now)) / float64(l.params.Burst())
}

// holder returns the holder of a counter, and creates it if necessary. It returns nil if
// its limit has no room.
func (n *Node) holder(now limit.Instant, sh *shard, c *Charge) *holder {
	h := sh.holders.find(c.ID.Key)
	if h == nil {
		part := n.holderRoom.Of(c.ID.Limit, c.ID.Variant)
		if n.full(&n.holderCount, sh.holders.len()) && !n.holderRoom.Admits(now, part, int(n.holderCount.Load()), int(n.maxKeys)) {
			part.NoteRefused(now)
			return nil
		}
		h = sh.holders.add(c.ID.Key, part)
	}
	changed := h.lease.long && *h.params != *c.Params
	h.id = c.ID
	h.params = c.Params
	n.setHolderRule(now, h, c.Rule)
	if changed { // the limit may be lower now
		h.endLong(now)
	}
	return h
}

// queueUrgentAsk makes the next Flush ask the owner of a counter, unless the holder already
// waits for an answer. The answer to a Recall goes out in any case.
func (n *Node) queueUrgentAsk(sh *shard, h *holder) {
	if h.urgent || h.lastAsk.isOpen() && !h.recalled {
		return
	}
	h.urgent = true
	sh.urgent = append(sh.urgent, h.id.Key)
	n.hurryDriver(h.id.Key)
}

// hurryDriver makes the driver call Flush, which then sends the urgent messages for the shard of a key.
func (n *Node) hurryDriver(k limit.Key) {
	n.urgentShards.Or(1 << shardOf(k))
	if n.hurry != nil {
		n.hurry()
	}
}

// queueAsk makes the next round ask the owner of a counter, and repeats that until it
// answers.
func (n *Node) queueAsk(sh *shard, h *holder) {
	if !h.queued {
		h.queued = true
		sh.asks = append(sh.asks, h.id.Key)
		n.queueWork(sh)
	}
}

// queueCopy makes the next round send a changed ledger to the backup, or to the new owner.
func (n *Node) queueCopy(sh *shard, l *ledger) {
	if !l.changed {
		return
	}
	n.noteLevel(sh, l)
	if l.queued {
		return
	}
	mayBeHandedOver := !n.view.Load().owned.Has(ring.Partition(l.id.Key))
	if l.needsBackup() || mayBeHandedOver {
		l.queued = true
		sh.copies = append(sh.copies, l.id.Key)
		n.queueWork(sh)
	}
}

// queueWork marks a shard as having messages to send, and wakes the driver so that the next round sends them.
func (n *Node) queueWork(sh *shard) {
	sh.busy.Store(true)
	n.wakeDriver()
}

// wakeDriver makes the driver call Tick, unless it will do so within Interval.
func (n *Node) wakeDriver() {
	if n.wake != nil && !n.tickSoon.Load() && !n.tickSoon.Swap(true) {
		n.wake()
	}
}
