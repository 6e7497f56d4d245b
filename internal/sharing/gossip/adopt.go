package gossip

import "github.com/sluice-dev/sluice/internal/limit"

// adoptedAge is how much older an adopted seed is than the one that it replaces. It must exceed what restarts add to
// Seed.Born, at most 66 µs each: otherwise a node that has missed the change could bring the old seed back.
const adoptedAge = limit.Hour

// restartDrift allows for the restarts that a node may have missed. Larger: an unrelated seed is more likely to seem adopted.
const restartDrift = limit.Millisecond

// AdoptSeed makes the pool hash its keys with another seed, so that the counts of a backup apply. This node deletes
// its counters at once, and the other nodes when they get its next hello. Call it at one node that can own counters.
func (n *Node) AdoptSeed(now limit.Instant, value [16]byte) { n.replaceSeed(now, value, adoptedAge) }

// resumedAge is how much older a resumed seed is than the one that it replaces. Larger: it can win over a running pool that this
// node has failed to reach. Smaller: it loses to the random seed of a node that has started a little earlier, and is about to resume.
const resumedAge = 15 * limit.Second

// ResumeSeed is AdoptSeed for the seed of a checkpoint. It does nothing once the node has found a running pool, see
// AwaitCheckpoint, and the seed loses to that of a running pool that the node meets later.
func (n *Node) ResumeSeed(now limit.Instant, value [16]byte) {
	if n.volumes.loading && !n.ProtectsSeed() {
		n.replaceSeed(now, value, resumedAge)
	}
}

func (n *Node) replaceSeed(now limit.Instant, value [16]byte, olderBy limit.Span) {
	if value == n.seed.Value || n.guest {
		return
	}
	n.takeSeed(now, Seed{Value: value, Born: n.seed.Born.Add(-olderBy)}, false)
	n.rebuildRing(now)
	n.greetAll(now)
}

// AdoptedAfter reports whether AdoptSeed has replaced an old seed by this one. Only one node gets that call, so the others
// recognize such a seed by its age.
func (s Seed) AdoptedAfter(old Seed) bool {
	drift := s.Born.Add(adoptedAge).Sub(old.Born)
	return -restartDrift <= drift && drift <= restartDrift
}

// succeeds reports whether s belongs to a later pool than o. An adopted seed only seems older, by adoptedAge for each adoption.
func (n *Node) succeeds(s, o Seed) bool {
	gap := s.Born.Sub(o.Born) + restartDrift
	wasReplaced := gap >= adoptedAge && gap%adoptedAge <= 2*restartDrift
	return n.beganApart(s, o) && n.precedes(o, s) && !wasReplaced
}
