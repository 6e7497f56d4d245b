package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// This file sends the records of a hand-over.

// pass is one walk through the table. A hand-over may take minutes, or be cut off. So it sends bans first, and the limits with
// very many records last: a flood of one limit must not delay the others.
type pass int8

const (
	banPass pass = iota - 1
	ordinaryPass
	largePass
)

// scan is the progress of a hand-over to one peer. It goes backwards through each shard, so removals move no
// record out of its way.
type scan struct {
	wanted  *pool.Partitions // the peer needs all records of these
	told    *pool.Partitions // and of these, those that all nodes need
	fresh   bool             // the peer has just become reachable
	since   limit.Instant    // when it did
	running bool
	pace    pace

	passOf         map[*memquota.Limit]pass // omits ordinaryPass; nil before the first step
	pass, lastPass pass
	shard, left    int // left is -1 before the shard's first record
}

func (s *scan) restart() {
	s.running = true
	s.passOf = nil
	s.shard = 0
	s.left = -1
}

// nextShard moves on to the next shard or pass, or ends the scan.
func (s *scan) nextShard() {
	s.shard = (s.shard + 1) % Parts
	s.left = -1
	switch {
	case s.shard > 0:
	case s.pass < s.lastPass:
		s.pass++
	default:
		*s.wanted = pool.Partitions{}
		*s.told = pool.Partitions{}
		s.running = false
	}
}

// hasScanned reports whether a frame carries records of a hand-over.
func (f sentFrame) hasScanned() bool {
	return slices.ContainsFunc(f.deliveries, func(d delivery) bool { return !d.tracked })
}

// awaitsHandOver reports whether this node is still handing records over to the peer, or waits for it to acknowledge them.
func (p *peer) awaitsHandOver() bool {
	return p.scan.running || slices.ContainsFunc(p.unacked, sentFrame.hasScanned)
}

// planPasses assigns each limit to a pass, and leaves out a first or last pass that would find nothing.
func (n *Node) planPasses(s *scan) {
	isBan := map[*memquota.Limit]bool{}
	for _, ban := range *n.bans.Load() {
		isBan[n.recordRoom.Of(ban.Limit, 0)] = true
	}
	s.passOf = map[*memquota.Limit]pass{}
	s.pass = ordinaryPass
	s.lastPass = ordinaryPass
	n.recordRoom.Each(func(l *memquota.Limit, records int) {
		switch {
		case isBan[l]:
			s.passOf[l] = banPass
			s.pass = banPass
		case records > manyRecords:
			s.passOf[l] = largePass
			s.lastPass = largePass
		}
	})
}

// continueScan takes the next step of a hand-over, unless that has to rest.
func (n *Node) continueScan(now limit.Instant, v *view, p *peer, out pool.Outbox) {
	s := &p.scan
	if !s.running || now < s.pace.nextAt {
		return
	}
	if s.passOf == nil {
		n.planPasses(s)
	}
	lastFrame := p.number
	n.scanStep(now, v, p, out)
	if p.number != lastFrame && n.Len() > manyRecords { // a small hand-over ends before it can harm
		s.pace.stepped(now)
	}
}

// scanStep checks the next batch of records, and sends those that the peer needs. It stops early if too many frames are
// unacknowledged.
func (n *Node) scanStep(now limit.Instant, v *view, p *peer, out pool.Outbox) {
	const skipCost, checkCost = 1, 8 // a record of another pass is skipped without reading it
	s := &p.scan
	budget := scanBatch * checkCost
	mayGoOn := func() bool { return budget > 0 && len(p.unacked) < scanWindow }
	for s.running && mayGoOn() {
		sh := &n.shards[s.shard]
		sh.mu.Lock()
		if s.left < 0 || s.left > sh.len() {
			s.left = sh.len()
		}
		for ; s.left > 0 && mayGoOn(); s.left-- {
			if s.passOf[sh.memoryAt(s.left-1)] != s.pass {
				budget -= skipCost
				continue
			}
			budget -= checkCost
			if r := n.scanned(now, v, s, sh); r != nil {
				n.deliver(now, sh, p, delivery{record: r, key: r.key}, out)
			}
		}
		sh.mu.Unlock()
		if s.left == 0 {
			s.nextShard()
		}
	}
}

// scanned returns the record at the current position of a hand-over, or nil if the peer does not need it. The record is
// read-only, and valid until the shard's next peek.
func (n *Node) scanned(now limit.Instant, v *view, s *scan, sh *shard) *record {
	key := sh.slots[s.left-1].key
	wanted := s.wanted.Has(ring.Partition(key))
	told := s.told.Has(ring.Partition(key)) && v.owns(key)
	if !wanted && !told {
		return nil
	}
	if r := sh.peek(s.left - 1); len(r.entries) > 0 && (wanted || n.concernsAll(now, r) || r.entries.freeClient()) {
		return r
	}
	return nil
}

// pace keeps a hand-over from using all the CPU that its sender or its receiver gets. The kernel pauses a process that wants
// more than its share for tens of milliseconds, and requests and probes wait with it. Late acknowledgements reveal such pauses.
// The hand-over then rests between its steps: twice as long after each late acknowledgement, and a little shorter after each
// step. The zero value does not rest.
type pace struct {
	rest     limit.Span
	nextAt   limit.Instant // of the next step
	slowedAt limit.Instant
	fastest  limit.Span // the shortest round trip, so that a distant peer does not seem busy
}

// acknowledged notes the round trip of a frame. Frames that were sent before the last slowdown do not cause another one.
func (p *pace) acknowledged(now, sentAt limit.Instant) {
	roundTrip := max(1, now.Sub(sentAt))
	if p.fastest == 0 || roundTrip < p.fastest {
		p.fastest = roundTrip
	}
	if roundTrip-p.fastest > lateAck && sentAt > p.slowedAt {
		p.rest = min(max(2*p.rest, minRest), maxRest)
		p.slowedAt = now
	}
}

// stepped notes that a step has sent frames.
func (p *pace) stepped(now limit.Instant) {
	p.nextAt = now.Add(p.rest)
	p.rest = max(0, p.rest-(p.rest+minRest)/restDecay)
}
