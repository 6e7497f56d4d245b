package gossip

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// This file copies the counters of the pool to a joining node. The node pulls them from each peer in
// pages. It asks for pageWindow pages at a time, and again for those that get lost.

// pull is this node's request for the counters of one peer.
type pull struct {
	number   uint32 // of the request; a page of an earlier one does not count
	repeatAt limit.Instant
	received []bool // by page
	done     bool

	missing, until uint32        // the first page that has not arrived, and the end of the last window
	askedAt        limit.Instant // for that window; 0: the request has not begun
	backoff        pool.Backoff
}

// serving is this node's answer to a pull.
type serving struct {
	number     uint32 // of the request
	requested  bool   // the ledgers are still to be selected
	ledgers    []*ledger
	pages      uint32
	selectedAt limit.Instant

	page, until uint32 // the pages to send next
}

// perPage is the number of counters in one page. Most entries are far below maxUpdateSize, which leaves
// room for their windows.
const perPage = (MaxFrame - headerSize - pageSize - routeSize - maxWindowSize) / maxUpdateSize

// requestPages asks a peer for its counters, or for the next window of them.
func (n *Node) requestPages(now limit.Instant, p *peer, out Outbox) {
	w := &n.scratch
	r := &p.pull
	if r.askedAt == 0 {
		r.number++
	}
	r.backoff.Sent(now)
	r.askedAt = now
	r.repeatAt = now.Add(r.backoff.Timeout(now, fetchAgain))
	r.until = r.missing + pageWindow
	n.begin(w, kindFetch)
	w.buf = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(w.buf, r.number), r.missing)
	n.send(now, p, w, out)
}

// startServing notes a peer's request.
func (n *Node) startServing(p *peer, f *frame) {
	s := &p.serving
	if f.number != s.number {
		*s = serving{number: f.number, requested: true}
	}
	s.page = f.index
	s.until = f.index + pageWindow
}

// hasPages reports whether there is something to send.
func (s *serving) hasPages() bool { return s.requested || s.page < min(s.until, s.pages) }

// hasAllCounters reports whether this node has all counters that a joining node should get from
// it. After a change of the pool, nodes first register the counters of a lost owner. A node that
// had no peers first shares what it admitted. A joining node has nothing to add.
func (n *Node) hasAllCounters() bool {
	if !n.join.joined {
		return true
	}
	registrationIsOver := n.fullSweeps == 0
	return registrationIsOver && !n.join.flushing
}

// selectLedgers selects the counters that a joining node has to know.
func (n *Node) selectLedgers(now limit.Instant, s *serving) {
	for _, l := range n.ledgers.list {
		if params, rule, ok := n.counters.Rule(now, l.Limit, l.Variant); ok && l.IsBelow(params, rule, maxPulledLevel, now) {
			s.ledgers = append(s.ledgers, l)
		}
	}
	s.requested = false
	s.pages = max(1, min(maxPages, uint32((len(s.ledgers)+perPage-1)/perPage)))
	s.selectedAt = now
}

// serve sends the next pages to a joining node.
func (n *Node) serve(now limit.Instant, p *peer, out Outbox) {
	s := &p.serving
	if s.requested && n.hasAllCounters() {
		n.selectLedgers(now, s)
	}
	for i := 0; i < pageWindow && s.page < min(s.until, s.pages); i++ {
		w := &n.scratch
		n.begin(w, kindPage)
		for _, v := range []uint32{s.number, s.page, s.pages} {
			w.buf = binary.BigEndian.AppendUint32(w.buf, v)
		}
		first := min(int(s.page)*perPage, len(s.ledgers))
		ledgers := s.ledgers[first:min(first+perPage, len(s.ledgers))]
		for j, l := range ledgers {
			w.omitsWindows = len(w.buf)+maxWindowSize+(len(ledgers)-j)*maxUpdateSize+routeSize > MaxFrame
			if params, rule, ok := n.counters.Rule(now, l.Limit, l.Variant); ok {
				u := l.NewUpdate(params, rule, now)
				w.update(&l.ID, &u)
			}
		}
		n.send(now, p, w, out)
		s.page++
	}
	if s.pages > 0 && !s.hasPages() && now.Sub(s.selectedAt) > joinWait { // the node no longer waits for them
		*s = serving{number: s.number}
	}
}

// applyPage applies the counters of one page. Pages may arrive late, twice or in any order.
func (n *Node) applyPage(now limit.Instant, p *peer, f *frame) {
	for i := range f.entries {
		if e := &f.entries[i]; e.isUpdate {
			n.applyPageEntry(now, p, f.seq, e)
		}
	}
	r := &p.pull
	if r.done || f.number != r.number {
		return
	}
	if len(r.received) != int(f.pages) {
		r.received = make([]bool, f.pages)
		r.missing = 0
	}
	r.received[f.index] = true
	for r.missing < f.pages && r.received[r.missing] {
		r.missing++
	}
	r.done = r.missing == f.pages
	r.backoff.Answered(now, r.askedAt)
	r.repeatAt = now
	if r.missing < r.until { // the rest of the window follows at once, unless it is lost
		r.repeatAt = now.Add(r.backoff.Timeout(now, fetchAgain))
	}
	n.checkJoined(now)
}

// applyPageEntry applies one counter of a page. If this node is the new owner, the entry counts
// as a hand-over by the peer.
func (n *Node) applyPageEntry(now limit.Instant, p *peer, seq uint32, e *entry) {
	if owner, _ := n.ring.Owner(e.Key); owner != self {
		n.applyUpdate(now, p, seq, e)
		return
	}
	u := &e.update
	rep := estimate.HandOver{Level: u.Level, Window: u.Window, Rate: u.Rate, Demand: u.Demand}.AsReport()
	if params, rule, ok := n.counters.Rule(now, e.Limit, e.Variant); ok {
		l, _ := n.ledgers.open(now, e.ID, &rep, rule)
		n.applyToLedger(now, l, params, rule, estimate.Sender{Node: p.number, Incarnation: uint32(p.incarnation), Seq: seq}, &rep)
	}
	n.counters.With(now, e.ID, true, func(c *estimate.Counter) {
		c.Settle(now)
		c.Receive(now, u)
	})
}
