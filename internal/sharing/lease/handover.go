package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// delivery says which ledgers a frame carried, to send them again if the frame is lost.
type delivery struct {
	seq      uint32 // of the frame
	sentAt   limit.Instant
	ledgers  []limit.Key
	handover bool // at least one of them is a Handover
}

// acknowledge handles the peer's acknowledgement of frame number seq, so that the ledgers in that frame are not sent again.
func (p *peer) acknowledge(now limit.Instant, seq uint32) {
	if i := slices.IndexFunc(p.unacked, func(d delivery) bool { return d.seq == seq }); i >= 0 {
		p.backoff.Answered(now, p.unacked[i].sentAt)
		p.unacked = slices.Delete(p.unacked, i, i+1)
	}
}

// resendLost queues the ledgers of lost frames again, with their latest content.
func (n *Node) resendLost(now limit.Instant, p *peer) {
	for timeout := p.backoff.Timeout(now, ackTimeout); len(p.unacked) > 0 && now.Sub(p.unacked[0].sentAt) > timeout; {
		for _, k := range p.unacked[0].ledgers {
			sh := n.shardOf(k)
			sh.mu.Lock()
			if l := sh.ledgers.find(k); l != nil {
				n.resend(sh, l)
			}
			sh.mu.Unlock()
		}
		p.unacked = slices.Delete(p.unacked, 0, 1)
	}
}

// resend schedules a ledger to be sent to its backup or new owner, even if it has not changed.
func (n *Node) resend(sh *shard, l *ledger) {
	l.changed = true
	l.sentAt = 0
	l.ahead = true
	n.queueCopy(sh, l)
}

// sendLedgers sends changed ledgers to their backups and new owners.
func (n *Node) sendLedgers(now limit.Instant, v *view, out Outbox) {
	for i := range n.shards {
		sh := &n.shards[i]
		if !sh.busy.Load() {
			continue
		}
		sh.mu.Lock()
		sh.copies = drain(sh.copies, func(k limit.Key) progress {
			l := sh.ledgers.find(k)
			if l == nil {
				return sent
			}
			result := n.sendLedger(now, v, l, out)
			l.queued = result != sent
			return result
		})
		sh.busy.Store(sh.hasWork())
		sh.mu.Unlock()
	}
}

// sendLedger sends a ledger to its backup, or during a hand-over to its new owner. It returns blocked or notDue if the caller
// must try again later, and otherwise sent, even if no node needed the ledger.
func (n *Node) sendLedger(now limit.Instant, v *view, l *ledger, out Outbox) progress {
	partition := ring.Partition(l.id.Key)
	owner, backup := v.table.At(partition)
	state := n.ownership(v, partition)
	message := kindCopy
	to := v.peers[backup]
	if state == leaving {
		message = kindHandover
		to = v.peers[owner]
	}
	switch {
	case to == nil, message == kindCopy && state != owned:
		l.changed = false
		return sent
	case len(to.unacked) >= maxUnacked:
		return blocked
	case message == kindHandover && now.Sub(l.sentAt) < ackTimeout:
		return notDue
	}
	to.backoff.Sent(now)
	n.frameFor(to, out).ledger(message, l.id, l.summary(now))
	to.pending.sentAt = now
	to.pending.ledgers = append(to.pending.ledgers, l.id.Key)
	to.pending.handover = to.pending.handover || message == kindHandover
	l.changed = false
	l.sentAt = now
	l.ahead = l.leased > 0 || l.lapsed != decide.State{}
	return sent
}

// rescan is the progress of the search for ledgers whose owner or backup has changed.
type rescan struct {
	shard, slot int
	done        bool
}

// rescanLedgers continues the search for ledgers whose owner or backup has changed, and queues them for sending. One call
// checks a limited number of batches, and unlocks the shard after each, so that requests can go on.
func (n *Node) rescanLedgers() {
	r := &n.rescan
	for range shardCount {
		if r.done {
			break
		}
		sh := &n.shards[r.shard]
		sh.mu.Lock()
		r.slot = sh.ledgers.each(r.slot, rescanBatch, func(l *ledger) {
			if n.toRescan.Has(ring.Partition(l.id.Key)) {
				n.resend(sh, l)
			}
		})
		sh.mu.Unlock()
		if r.slot == 0 {
			r.shard++
			r.done = r.shard == shardCount
		}
	}
	if r.done {
		n.toRescan = pool.Partitions{}
	}
}

// finishHandovers moves partitions from the state "leaving" to "foreign" once their new owner has acknowledged all ledgers.
func (n *Node) finishHandovers(now limit.Instant, v *view) {
	if len(n.handovers) == 0 || !n.rescan.done || now < n.nextHandover {
		return
	}
	n.nextHandover = now.Add(Interval)
	incomplete := n.incompleteHandovers(v)
	n.handovers = slices.DeleteFunc(n.handovers, func(partition uint16) bool {
		if owner, _ := v.table.At(partition); incomplete[owner] {
			return false
		}
		n.leaving.Remove(partition)
		return true
	})
}

// incompleteHandovers returns the new owners that may not have all their ledgers yet.
func (n *Node) incompleteHandovers(v *view) map[int32]bool {
	incomplete := map[int32]bool{}
	for _, p := range v.sorted {
		if p.pending.handover || slices.ContainsFunc(p.unacked, func(d delivery) bool { return d.handover }) {
			incomplete[p.Number] = true
		}
	}
	if !slices.ContainsFunc(n.handovers, func(p uint16) bool { owner, _ := v.table.At(p); return !incomplete[owner] }) {
		return incomplete // the queues may be long, and would add nothing
	}
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for _, k := range sh.copies {
			if p := ring.Partition(k); n.leaving.Has(p) {
				owner, _ := v.table.At(p)
				incomplete[owner] = true
			}
		}
		sh.mu.Unlock()
	}
	return incomplete
}

// receiveLedger stores or merges a ledger from its owner (Copy) or previous owner (Handover). It ignores the ledger if the
// frame number seq shows that a later version has arrived from the same peer. A Handover for another owner is forwarded.
func (n *Node) receiveLedger(now limit.Instant, v *view, from *peer, seq uint32, e *entry) {
	sh := n.shardOf(e.id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	params, rule := n.rateOf(now, e.id, nil)
	partition := ring.Partition(e.id.Key)
	state := n.ownership(v, partition)
	fromDeposedOwner := e.kind == kindCopy && state == owned
	if params == nil || fromDeposedOwner {
		return
	}
	l := n.ledger(now, sh, e.id, params, rule)
	if l == nil { // the store is full
		return
	}
	if isOvertaken := l.copySource == from.Number && int32(seq-l.copySeq) < 0; isOvertaken {
		return
	}
	n.noteLevel(sh, l)
	e.summary = e.summary.arrived(params, now)
	n.adoptUsed(now, l, &e.summary, e.kind == kindCopy)
	supersedes := l.pureCopy && l.copySource == from.Number // even with fewer tokens: nodes return them
	l.copySource = from.Number
	l.copySeq = seq
	l.usedAt = now
	_, backup := v.table.At(partition)
	l.earlyCopy = e.kind == kindCopy && backup != self
	if e.kind == kindHandover && state == awaited {
		n.takeover.handedOverAt = max(n.takeover.handedOverAt, now)
	}
	switch {
	case state == owned: // late, or repeated
		l.pureCopy = false
		l.chargeMissing(now, e.summary)
		n.queueCopy(sh, l)
	case state == foreign && e.kind == kindCopy, supersedes:
		l.restore(now, e.summary)
		l.pureCopy = true
	default: // several nodes may send their versions: the highest counts are the latest
		known := l.summary(now)
		l.restore(now, latest(e.summary, known))
		l.pureCopy = known.used == 0 && known.leased == 0
	}
	if e.kind == kindHandover && (state == foreign || state == leaving) {
		// The sender has another view. Forward the ledger to the owner, but only after
		// ackTimeout: two nodes with different views would send it back and forth.
		n.startHandover(partition)
		l.changed = true
		l.sentAt = now
		n.queueCopy(sh, l)
	}
}

// latest picks the version of a ledger that is presumably newer: the one with the larger sum of used and leased tokens. On a
// tie, more used tokens win, because leased tokens turn into used ones.
func latest(a, b summary) summary {
	switch x, y := a.used.Add(a.leased), b.used.Add(b.leased); {
	case x > y, x == y && a.used > b.used:
		return a
	}
	return b
}

// startHandover marks a partition as "leaving": this node no longer decides on its counters, and has to send their ledgers to
// the new owner.
func (n *Node) startHandover(partition uint16) {
	if !n.leaving.Has(partition) {
		n.leaving.Add(partition)
		n.handovers = append(n.handovers, partition)
	}
}
