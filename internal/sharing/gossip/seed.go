package gossip

import (
	"bytes"
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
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

// birthStep is the step of Born in a common seed. Restarts add far less, so it tells them from a pool that has begun anew.
const birthStep = 100 * limit.Millisecond

// CommonSeed returns the proposal of a node without stored counts, for a value that all such nodes of its pool propose. So
// their records merge, however they start. The node needs that value in Options.Common too.
func CommonSeed(value [16]byte, now limit.Instant, random uint16) Seed {
	return Seed{Value: value, Born: now - now%limit.Instant(birthStep)}.AfterRestart(random)
}

// beganApart reports whether two seeds belong to different pools, and not to different starts of one.
func (n *Node) beganApart(s, o Seed) bool {
	const step = limit.Instant(birthStep)
	return s.Value != o.Value || n.common != [16]byte{} && s.Value == n.common && s.Born/step != o.Born/step
}

// precedes reports whether s wins over o. The oldest seed wins, so that a pool keeps its counters
// while nodes come and go. Between equally old seeds the smaller value wins. Between two starts of one
// pool, the one after more restarts wins.
func (n *Node) precedes(s, o Seed) bool {
	switch {
	case !n.beganApart(s, o):
		return s.Born > o.Born
	case s.Born != o.Born:
		return s.Born < o.Born
	}
	return bytes.Compare(s.Value[:], o.Value[:]) < 0
}

// tag identifies the seed in frames, without revealing it.
func (s Seed) tag() uint32 { return binary.BigEndian.Uint32(s.Value[:]) ^ uint32(s.Born) }

// KeepSeed says that this node has stored usage under its seed. It then takes no seed of a younger pool,
// even if that is running, unless that is confirmed or established. Such a pool began with empty volumes, and takes this node's
// seed once it has joined.
func (n *Node) KeepSeed() { n.keepsSeed = true }

// Confirm says that the volumes with usage under this seed are a pool of their own, and not one that was lost. Volumes with an
// older seed are then left over, and their nodes take this one, unless they are established. The state spreads like that of
// Establish.
func (n *Node) Confirm(now limit.Instant) {
	if !n.confirmed && !n.guest {
		n.confirmed = true
		n.greetAll(now)
	}
}

// ProtectsSeed reports whether the node is confirmed or established.
func (n *Node) ProtectsSeed() bool { return n.confirmed || n.established }

// Establish says that the pool has had usage under its seed for a long time. A node that brings other keys then
// takes this seed, even after KeepSeed, unless it is established too. The state spreads to all enforcers with these keys,
// and lasts while one of them runs.
func (n *Node) Establish(now limit.Instant) {
	if !n.established && !n.guest { // a guest may outlive its pool, and must follow the next one
		n.established = true
		n.greetAll(now)
	}
}

// sentTag returns the tag for a frame. A hello has the whole seed, and no node reads its tag as one. So an
// established node inverts the tag there, and a confirmed one its last bit.
func (n *Node) sentTag(k kind) uint32 {
	switch {
	case k != kindHello:
	case n.established:
		return ^n.seed.tag()
	case n.confirmed:
		return n.seed.tag() ^ 1
	}
	return n.seed.tag()
}

// fromConfirmed reports whether the sender of a hello is confirmed, but not established.
func (f *frame) fromConfirmed() bool { return f.tag == f.seed.tag()^1 }

// fromEstablished reports whether the sender of a hello is established.
func (f *frame) fromEstablished() bool { return f.tag == ^f.seed.tag() }

// FoundRunningPool reports whether this node got its seed from a joined node, before it had joined itself.
func (n *Node) FoundRunningPool() bool { return n.foundRunningPool }

// agree chooses between this node's seed and that of a hello frame. It reports whether both nodes
// now use the same one.
func (n *Node) agree(now limit.Instant, p *peer, f *frame, out Outbox) bool {
	if f.seed != n.seed {
		takes, answers := n.compareSeed(p, f)
		if !takes {
			n.stats.Foreign++
			if answers {
				n.hello(now, p, out)
			}
			return false
		}
		n.takeSeed(now, f.seed, f.joined)
		n.checkVolumes(now, func(*volumes) { n.reseed(p, f) })
	}
	if f.fromEstablished() {
		n.Establish(now)
	}
	if f.fromConfirmed() {
		n.Confirm(now)
	}
	return true
}

// compareSeed reports whether this node takes the seed of a hello frame, or else whether it answers with its own. Of two
// nodes that keep their seeds, at most one answers, or they would never stop.
//
// Between two pools, an established node wins, and then a confirmed one with the younger seed. Next, a joined node wins
// over one that has not joined, whatever the newcomer's clock says, except after KeepSeed. Otherwise the oldest seed wins.
// All nodes join in the end, so all get the same seed.
func (n *Node) compareSeed(p *peer, f *frame) (takes, answers bool) {
	otherPool := n.beganApart(f.seed, n.seed)
	older := n.precedes(f.seed, n.seed)
	switch {
	case n.guest && !f.joined && n.otherOwners > 0:
		return false, false // a guest's frames do not say that it has joined, so the owners convince the sender
	case otherPool && f.fromEstablished() && !n.established:
		return true, false
	case otherPool && n.established && !f.fromEstablished():
		p.greetAt = 0 // in the next Interval
		return false, false
	case f.fromConfirmed() && n.succeeds(f.seed, n.seed) && !n.established:
		return true, false
	case n.confirmed && n.succeeds(n.seed, f.seed) && !f.fromEstablished():
		p.greetAt = 0
		return false, false
	case otherPool && n.keepsSeed && !older && f.joined && !n.mayOwn():
		return false, false
	case f.joined != n.mayOwn():
		return f.joined, true
	}
	return older, true
}

// takeSeed changes the seed, and deletes all counters. It comes from a node that has joined, or not.
func (n *Node) takeSeed(now limit.Instant, seed Seed, joined bool) {
	n.keepsSeed = n.keepsSeed && seed.Value == n.seed.Value
	n.confirmed = n.confirmed && seed.Value == n.seed.Value
	n.foundRunningPool = joined && !n.mayOwn()
	n.seed = seed
	n.poolView = nil
	n.stats.Reseeded++
	n.ledgers.clear()
	for _, q := range n.peers {
		if q != nil {
			q.out.entries = 0
			q.pending = nil
			q.unacknowledged = nil
			q.inFlight = 0
			q.serving = serving{number: q.serving.number}
			q.pull = pull{number: q.pull.number}
			q.greetAt = now
			q.joined = false
		}
	}
	n.counters.Reset(now)
}
