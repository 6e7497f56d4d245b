package gossip

import (
	"bytes"
	"encoding/binary"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Seed is a proposal for the secret that the pool hashes its keys with. Nodes with different seeds
// have no key in common. The zero Seed is predictable: use it in tests only.
type Seed struct {
	Value [16]byte

	// Born is the start of the node that proposed the seed, by its own clock, in nanoseconds. Each
	// restart of the whole pool adds some, see AfterRestart.
	Born limit.Instant
}

// AfterRestart returns the seed that a node with stored counts proposes at its start. It has the same
// keys. If other nodes of the pool are still running, their seed wins, which is s. So the node can see
// whether the pool still has its counts.
//
// Random makes the seeds of two nodes differ. If both start without knowing each other, one of them
// changes its seed when they meet. It then begins with empty counters, and charges its counts again.
func (s Seed) AfterRestart(random uint16) Seed {
	s.Born += 1 + limit.Instant(random)
	return s
}

// before reports whether s wins over o. The oldest seed wins, so that a pool keeps its counters
// while nodes come and go. Between equally old seeds the smaller value wins. Between equal values,
// the one after more restarts wins.
func (s Seed) before(o Seed) bool {
	switch {
	case s.Value == o.Value:
		return s.Born > o.Born
	case s.Born != o.Born:
		return s.Born < o.Born
	}
	return bytes.Compare(s.Value[:], o.Value[:]) < 0
}

// tag identifies the seed in frames, without revealing it.
func (s Seed) tag() uint32 { return binary.BigEndian.Uint32(s.Value[:]) ^ uint32(s.Born) }

// KeepSeed says that this node has stored usage under its seed. It then takes no younger seed with other keys,
// even from a running pool. That pool began with empty volumes, and takes this node's seed once it has joined.
func (n *Node) KeepSeed() { n.keepsSeed = true }

// FoundRunningPool reports whether this node got its seed from a joined node, before it had joined itself.
func (n *Node) FoundRunningPool() bool { return n.foundRunningPool }

// agree chooses between this node's seed and that of a hello frame. It reports whether both nodes
// now use the same one.
//
// A joined node's seed wins over that of a node that has not joined, whatever the newcomer's clock
// says, except after KeepSeed. Otherwise the oldest seed wins. All nodes join in the end, so all get the
// same seed.
func (n *Node) agree(now limit.Instant, p *peer, f *frame, out Outbox) bool {
	if f.seed == n.seed {
		return true
	}
	if n.guest && !n.mixed && !f.joined && n.otherOwners > 0 {
		n.stats.Foreign++
		return false // a guest's frames do not say that it has joined, so the owners convince the sender
	}
	wins := f.seed.before(n.seed)
	sameKeys := f.seed.Value == n.seed.Value
	if n.keepsSeed && !sameKeys && !wins && f.joined && !n.mayOwn() {
		n.stats.Foreign++
		return false // without an answer: the peer would answer that, and so on
	}
	if f.joined != n.mayOwn() {
		wins = f.joined
	}
	if !wins {
		n.stats.Foreign++
		n.hello(now, p, out)
		return false
	}
	n.seed, n.poolView = f.seed, nil
	n.keepsSeed, n.foundRunningPool = n.keepsSeed && sameKeys, f.joined && !n.mayOwn()
	n.stats.Reseeded++
	n.ledgers = newLedgers(n.ledgers.max)
	for _, q := range n.peers {
		if q != nil {
			q.out.entries, q.pending, q.unacknowledged, q.inFlight = 0, nil, nil, 0
			q.serving = serving{number: q.serving.number}
			q.pull = pull{number: q.pull.number}
			q.greetAt, q.joined = now, false
		}
	}
	n.counters.Reset(now)
	return true
}
