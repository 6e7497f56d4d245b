package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A node does not remember which thresholds a client has crossed. It replays the entries of the record, which stay until the
// database has them. So the answer is the same after a crash, after the end of the period, and after the quota has changed.

// CrossingID identifies a Crossing. A new quota arms the thresholds again.
type CrossingID struct {
	Key         limit.Key
	PeriodStart limit.Instant
	Quota       limit.Amount
	Percent     int32
}

// Crossing says that a client's usage has reached a percentage of its quota.
type Crossing struct {
	CrossingID
	Limit     uint64
	PeriodEnd limit.Instant
	At        limit.Instant // of the last request in Tokens
	Tokens    limit.Amount  // without open holds
}

// Watch is a search for clients whose usage has reached a threshold of notifyAt. Set Now and Thresholds, pass the Watch to
// FindCrossings or TakeChanges, and read Found. It is not safe for concurrent use.
type Watch struct {
	Now        limit.Instant
	Thresholds map[uint64][]int32 // percentages in ascending order, by limit
	Found      []Crossing

	// Of the record that is being replayed.
	key      limit.Key
	percents []int32
	first    int // in Found
}

// FindCrossings checks the wanted records of shard number part, and adds each usage threshold that they have reached to
// w.Found.
func (n *Node) FindCrossings(w *Watch, part int, wanted func(limit.Key) bool) {
	if len(w.Thresholds) == 0 {
		return
	}
	sh := &n.shards[part]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for i := range sh.slots {
		if wanted(sh.slots[i].key) {
			w.check(sh.peek(i), n.own.Load())
		}
	}
}

func (w *Watch) check(r *record, own *OwnRules) {
	if len(w.Thresholds) == 0 || len(r.entries) == 0 {
		return
	}
	w.key = r.key
	w.percents = w.Thresholds[r.entries[0].rule.Limit]
	w.first = len(w.Found)
	if len(w.percents) > 0 {
		r.entries.replay(w.Now, limit.Never, own, w)
	}
}

// observe adds the notification thresholds that level l has reached to w.Found. It runs after each entry while a record's
// level is computed.
//
// It first subtracts the refunds that l lacks: refunded (0 or negative), and those in any of the remaining cells (later) that
// had already begun. Cells do not say when a refund was made, and missing a notification is better than sending a wrong one.
func (w *Watch) observe(l level, refunded limit.Amount, later []use) {
	p := &l.rule.Params
	if !p.IsFixed() || !l.rule.IsLong() { // such as an override, or an earlier version of the limit
		return
	}
	tokens := l.usedInPeriod(l.at).Add(refunded)
	for _, u := range later {
		if u.since <= l.at {
			tokens = tokens.Sub(u.refunded)
		}
	}
	for _, percent := range w.percents {
		if tokens < (p.Requests()*limit.Amount(percent)+99)/100 {
			return
		}
		id := CrossingID{w.key, p.WindowStart(l.at), p.Requests(), percent}
		if !slices.ContainsFunc(w.Found[w.first:], func(c Crossing) bool { return c.CrossingID == id }) {
			w.Found = append(w.Found, Crossing{id, l.rule.Limit, p.WindowEnd(l.at), l.at, tokens})
		}
	}
}
