package record

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Waiter is a caller that waits for a Query.
type Waiter interface {
	// Wake says that the Query has ended. It must not block and must not call the Node.
	Wake()
}

// purpose says whom a Query asks, and for what.
type purpose uint8

const (
	toKeep    purpose = iota // one keeper must have its entries
	toRead                   // all enforcers should send their entries, and one keeper must
	toReport                 // the same for a balance, which trusts only a complete copy
	toGrant                  // the same for Known, which goes on without those that do not answer
	toConfirm                // all nodes must send their entries, guests too
	toSearch                 // the same for a pending refund; it fails soon, so that a silent node cannot fill the queryWindow
	toRefund                 // the owner must send its entries
	toRecall                 // the holders must end their allowances, and send their entries
)

func (p purpose) needsMajority() bool { return p == toReport || p == toSearch }

// patience returns how long a Query waits for the answers that it needs.
func (p purpose) patience() limit.Span {
	switch p {
	case toSearch, toRefund, toRecall:
		return silentAfter
	case toReport:
		return maxReportTime
	default:
		return maxQueryTime
	}
}

// Result is the state of a Query.
type Result uint32

// The results.
const (
	Waiting Result = iota
	Done
	NoAnswer
)

// Query is a question to other nodes about one record.
type Query struct {
	key     limit.Key
	group   []byte // to send with it
	purpose purpose
	waiter  Waiter // may be nil
	result  atomic.Uint32
	began   limit.Instant
	epoch   uint32  // of the view, for toGrant and toConfirm
	recall  *recall // for toRecall

	number   uint64 // of the latest attempt; 0 before the first one
	sentAt   limit.Instant
	answered []int32                // peers
	parts    map[int32]*answerParts // of the latest attempt, by peer
}

// answerParts tracks which parts have arrived of an answer that is too large for one frame.
type answerParts struct {
	positions []uint64 // in ascending order
	total     int      // 0 until the last position has arrived
}

// add notes that one message of a multi-part Answer has arrived, and reports whether all of them have. position is the
// message's index in the Answer, and last is set for the last message.
func (a *answerParts) add(position uint64, last bool) (complete bool) {
	if i, found := slices.BinarySearch(a.positions, position); !found {
		a.positions = slices.Insert(a.positions, i, position)
	}
	if last { // the record may have changed since an earlier attempt, whose answer can still arrive
		a.total = max(a.total, int(position)+1)
	}
	return a.total > 0 && len(a.positions) == a.total && a.positions[a.total-1] == uint64(a.total-1)
}

// Result returns the state of the Query. It is safe for concurrent use.
func (q *Query) Result() Result { return Result(q.result.Load()) }

func (q *Query) finish(r Result) {
	q.result.Store(uint32(r))
	if q.waiter != nil {
		q.waiter.Wake()
	}
}

// inbox has the Queries that the driver has not seen yet.
type inbox struct {
	mu   sync.Mutex
	list []*Query
	open int // also those of the driver
}

// queries are the open Queries of the driver.
type queries struct {
	list     []*Query
	byNumber map[uint64]*Query
	numbers  uint64
	examined int           // sendQueries has seen the list up to here since the last Tick
	lastAt   limit.Instant // of the last Query, here or from a peer
	known    []limit.Key   // for TakeKnown
}

// Fetch gets the entries of a counter from all enforcers. w is woken when the Query has ended.
func (n *Node) Fetch(now limit.Instant, key limit.Key, w Waiter) *Query {
	return n.ask(now, &Query{key: key, purpose: toRead, waiter: w})
}

// FetchComplete is like Fetch, but fails unless this node is sure to end up with a complete copy of the record.
func (n *Node) FetchComplete(now limit.Instant, key limit.Key, w Waiter) *Query {
	return n.ask(now, &Query{key: key, purpose: toReport, waiter: w})
}

// Known reports whether this node, the owner of a key, has all entries of the key's record. If not, it starts to fetch them
// from the other enforcers, and TakeKnown returns the key when that is done.
func (n *Node) Known(now limit.Instant, key limit.Key, rule *Rule) bool {
	v := n.view.Load()
	if v.complete.Has(ring.Partition(key)) {
		return true
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	sh.activate(r)
	r.usedAt = now
	if r.fetching != v.epoch {
		if n.ask(now, &Query{key: key, purpose: toGrant, epoch: v.epoch}).Result() != NoAnswer {
			r.fetching = v.epoch
		}
	}
	return r.fetched == v.epoch
}

// Confirmed reports whether all reachable nodes have answered a query for a counter's entries. The query must have begun in the
// current view, no earlier than since. If there is no such query, or it has failed, Confirmed starts one.
func (n *Node) Confirmed(now limit.Instant, key limit.Key, rule *Rule, since limit.Instant) bool {
	sh := n.shardOf(key)
	v := n.view.Load()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	sh.activate(r)
	if q := r.confirmation; q == nil || q.began < since || q.epoch != v.epoch || q.Result() == NoAnswer {
		r.confirmation = n.ask(now, &Query{key: key, purpose: toConfirm, epoch: v.epoch})
	}
	r.usedAt = now
	return r.confirmation.Result() == Done
}

// TakeKnown returns and clears the keys that package lease should look at again. They are those whose records this node has
// finished fetching as their new owner, and those whose recall has made progress.
func (n *Node) TakeKnown() []limit.Key {
	known := n.queries.known
	n.queries.known = nil
	return known
}

// ask starts a Query: it queues q for the driver to send, and returns q. The Query may end at once, without a wake-up, if
// this node is alone, cut off, or has too many open Queries.
func (n *Node) ask(now limit.Instant, q *Query) *Query {
	v := n.view.Load()
	if v.minority && q.purpose.needsMajority() {
		q.result.Store(uint32(NoAnswer))
		return q
	}
	if v.nodes == 1 && v.owns(q.key) && q.purpose != toGrant {
		q.result.Store(uint32(Done))
		return q
	}
	q.began = now
	if q.group == nil {
		q.group, _ = appendGroup(nil, q.key, nil, nil)
	}
	n.inbox.mu.Lock()
	defer n.inbox.mu.Unlock()
	if n.inbox.open >= maxQueries {
		q.result.Store(uint32(NoAnswer))
		return q
	}
	n.inbox.list = append(n.inbox.list, q)
	n.inbox.open++
	n.hurry()
	return q
}

// sendQueries sends new Queries, repeats old ones, and ends those that have their answers.
func (n *Node) sendQueries(now limit.Instant, v *view, out pool.Outbox) {
	qs := &n.queries
	if qs.examined == 0 {
		qs.list = slices.DeleteFunc(qs.list, func(q *Query) bool { return q.Result() != Waiting })
	}
	n.inbox.mu.Lock()
	qs.list = append(qs.list, n.inbox.list...)
	n.inbox.list = nil
	n.inbox.open = len(qs.list)
	n.inbox.mu.Unlock()
	for ; qs.examined < len(qs.list); qs.examined++ {
		q := qs.list[qs.examined]
		if q.Result() != Waiting || n.finishQuery(now, v, q) {
			continue
		}
		least := queryTimeout
		if q.purpose == toRecall {
			least = recallTimeout
		}
		timeout := max(least, now.Sub(q.began)/4)
		mayBegin := q.number == 0 && len(qs.byNumber) < queryWindow
		seemsLost := q.number != 0 && now.Sub(q.sentAt) >= timeout
		if mayBegin || seemsLost {
			n.sendQuery(now, v, q, out)
		}
		qs.lastAt = now
		n.needTick(now.Add(least))
	}
}

func (n *Node) sendQuery(now limit.Instant, v *view, q *Query, out pool.Outbox) {
	qs := &n.queries
	if qs.byNumber == nil {
		qs.byNumber = map[uint64]*Query{}
	}
	if q.number == 0 {
		qs.numbers++
		q.number = qs.numbers
		qs.byNumber[qs.numbers] = q
	}
	q.sentAt = now
	q.parts = nil
	whole := uint64(1)
	if q.purpose == toKeep {
		whole = 0
	}
	k := kindQuery
	if q.purpose == toRecall {
		k = kindRecall
	}
	for _, p := range n.peers {
		if q.waitsFor(v, p) {
			n.buffer = append(appendUvarints(append(n.buffer[:0], byte(k)), q.number, whole), q.group...)
			n.send(now, p, n.buffer, out)
		}
	}
}

// waitsFor reports whether a peer should answer the Query, and has not.
func (q *Query) waitsFor(v *view, p *peer) bool {
	owner, backup := v.table.Owner(q.key)
	asked := true
	switch q.purpose {
	case toRefund:
		asked = p.Number == owner
	case toKeep:
		asked = p.Number == owner || p.Number == backup
	case toRead, toReport, toGrant:
		asked = !p.Guest
	case toRecall:
		_, asked = q.recall.grantTo(p)
	case toConfirm, toSearch:
	}
	return asked && !slices.Contains(q.answered, p.Number)
}

// finishQuery ends a Query if it has enough answers, or has waited long enough. It reports whether it did.
func (n *Node) finishQuery(now limit.Instant, v *view, q *Query) bool {
	owner, backup := v.table.Owner(q.key)
	all := owner >= 0 && !slices.ContainsFunc(n.peers, func(p *peer) bool { return q.waitsFor(v, p) })
	keeper := slices.Contains(q.answered, owner) || slices.Contains(q.answered, backup)
	age := now.Sub(q.began)
	hasKeptCopy := keeper || v.keeps(q.key)
	// A new keeper may still be waiting for its hand-over.
	keptCopyIsComplete := hasKeptCopy && n.isSettled(now)
	ownCopyIsComplete := owner == self && v.complete.Has(ring.Partition(q.key))
	hasCompleteCopy := keptCopyIsComplete || ownCopyIsComplete
	result := Done
	switch {
	case v.minority && q.purpose.needsMajority(), q.purpose == toReport && n.missesKeepers(q.key):
		result = NoAnswer
	case all, q.purpose == toKeep && keeper:
	case q.purpose == toRead && age > silentAfter && hasKeptCopy:
	case q.purpose == toReport && age > silentAfter && hasCompleteCopy:
	case q.purpose == toGrant && v.complete.Has(ring.Partition(q.key)):
	case q.purpose == toGrant && age > pool.TakeoverTimeout && !n.awaitsBusyPeer(now, v, q):
	case age > q.purpose.patience():
		result = NoAnswer
	default:
		return false
	}
	delete(n.queries.byNumber, q.number)
	if q.purpose == toGrant {
		n.with(q.key, func(sh *shard, r *record) {
			sh.activate(r)
			r.fetched = max(r.fetched, q.epoch)
		})
		n.queries.known = append(n.queries.known, q.key)
	}
	if q.purpose == toRefund && result == Done {
		n.NoteFreshCopy(now, q.key)
	}
	if q.purpose == toRecall {
		n.finishRecall(now, q)
	}
	q.finish(result)
	return true
}

// awaitsBusyPeer reports whether a Query lacks the answer of a peer that is slow only because it hands records over.
func (n *Node) awaitsBusyPeer(now limit.Instant, v *view, q *Query) bool {
	return slices.ContainsFunc(n.peers, func(p *peer) bool { return q.waitsFor(v, p) && p.isHandingOver(now) })
}

// answer replies to a peer's Query. If the Query asks for the record, it sends all entries that the peer can decode, in as
// many messages as needed. Otherwise it sends an empty Answer as an acknowledgement.
func (n *Node) answer(now limit.Instant, p *peer, e *message, out pool.Outbox) {
	n.queries.lastAt = now
	sh := n.shardOf(e.key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	var rest entries
	if r := sh.look(e.key); r != nil && e.flag {
		if e.kind == kindRecall {
			r = sh.find(e.key)
			r.allowance = allowance{}
		}
		rest = n.withGrants(r, p, 0)
	}
	for position := uint64(0); position == 0 || len(rest) > 0; position++ {
		b := appendUvarints(append(n.buffer[:0], byte(kindAnswer)), e.number, position, 0)
		last := len(b) - 1
		n.buffer, rest = appendGroup(b, e.key, rest, nil)
		if len(rest) == 0 {
			n.buffer[last] = 1
		}
		n.send(now, p, n.buffer, out)
	}
}

// receiveAnswer handles one message of a peer's Answer, and ends the Query if it now has enough complete Answers. If a message
// is lost, the Query is repeated and the peer sends its whole Answer again.
func (n *Node) receiveAnswer(now limit.Instant, p *peer, e *message) {
	q := n.queries.byNumber[e.number]
	if q != nil && q.key == e.key && !slices.Contains(q.answered, p.Number) && q.addPart(p, e) {
		q.answered = append(q.answered, p.Number)
		if q.purpose == toRecall {
			n.endGrant(now, p, q)
		}
		n.finishQuery(now, n.view.Load(), q)
	}
}

// addPart notes that one message of a peer's Answer has arrived, and reports whether all of them have. They may arrive in any
// order.
func (q *Query) addPart(p *peer, e *message) (complete bool) {
	if e.position == 0 && e.flag {
		return true
	}
	if q.parts == nil {
		q.parts = map[int32]*answerParts{}
	}
	if q.parts[p.Number] == nil {
		q.parts[p.Number] = &answerParts{}
	}
	return q.parts[p.Number].add(e.position, e.flag)
}
