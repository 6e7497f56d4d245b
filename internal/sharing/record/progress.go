package record

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file watches hand-overs: an enforcer waits for them while they make progress, and reports those that are cut off.

// progress describes the hand-overs of a node. Only the driver changes it.
type progress struct {
	movedAt, cutOffAt atomic.Int64
	cutOff            uint64 // the writer that has vanished at cutOffAt

	// The last stopping peer that has vanished during its hand-over. An overloaded one comes and goes, and its visits add up.
	vanished uint64
	arrived  arrival
}

// arrival says when the first and the latest records of a peer's hand-over came. It is zero once the peer has answered Sync.
type arrival struct{ firstAt, lastAt limit.Instant }

// MovedAt returns when a hand-over to or from this node last made progress, or 0. Records sent to guests do not count.
func (n *Node) MovedAt() limit.Instant { return limit.Instant(n.progress.movedAt.Load()) }

// CutOffAt returns when a stopping enforcer last vanished in the middle of its hand-over to this node, or 0. It leaves out one
// that has only just vanished, and may still return.
func (n *Node) CutOffAt(now limit.Instant) limit.Instant {
	at := limit.Instant(n.progress.cutOffAt.Load())
	if now.Sub(at) < returnTime {
		return 0
	}
	return at
}

// noteArrival notes a message of a peer if it is part of a hand-over. A stopping node gets none, although the answers to its own
// requests look the same.
func (n *Node) noteArrival(now limit.Instant, p *peer, m *message) {
	isWholeRecord := m.kind == kindEntries && m.after == 0
	if !isWholeRecord || p.synced || n.view.Load().leaving {
		return
	}
	if p.arrival.firstAt == 0 {
		p.arrival.firstAt = now
	}
	p.arrival.lastAt = now
	n.progress.movedAt.Store(int64(now))
}

// isHandingOver reports whether a peer is running, and is in the middle of a hand-over to this node.
func (p *peer) isHandingOver(now limit.Instant) bool { return now.Sub(p.arrival.lastAt) < pauseTime }

// noteCutOffs compares the peers of a new view with those of the last one.
func (n *Node) noteCutOffs(now limit.Instant, oldPeers []*peer) {
	for _, p := range n.peers { // some had only seemed to stop
		if p.writer == n.progress.cutOff {
			n.progress.cutOffAt.Store(0)
		}
		if p.writer == n.progress.vanished {
			p.arrival = n.progress.arrived
			n.progress.vanished = 0
		}
	}
	for _, p := range oldPeers {
		wasStopping := !p.Owns && !p.Guest
		if !wasStopping || n.peer(p.Number) == p || p.arrival.firstAt == 0 {
			continue
		}
		n.progress.vanished = p.writer
		n.progress.arrived = p.arrival
		if p.arrival.lastAt.Sub(p.arrival.firstAt) > briefHandOver {
			n.progress.cutOff = p.writer
			n.progress.cutOffAt.Store(int64(now))
		}
	}
}
