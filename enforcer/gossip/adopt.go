package gossip

import "github.com/sluice-dev/sluice/enforcer/limit"

// adoptedAge is how much older an adopted seed is than the one that it replaces. It must exceed what restarts add to
// Seed.Born, at most 66 µs each: otherwise a node that has missed the change could bring the old seed back.
const adoptedAge = limit.Hour

// restartDrift allows for the restarts that a node may have missed. Larger: an unrelated seed is more likely to seem adopted.
const restartDrift = limit.Millisecond

// AdoptSeed makes the pool hash its keys with another seed, so that the counts of a backup apply. This node deletes
// its counters at once, and the other nodes when they get its next hello. Call it at one node that can own counters.
func (n *Node) AdoptSeed(now limit.Instant, value [16]byte) {
	if value == n.seed.Value || n.guest {
		return
	}
	n.takeSeed(now, Seed{Value: value, Born: n.seed.Born.Add(-adoptedAge)}, false)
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
func (s Seed) succeeds(o Seed) bool {
	gap := s.Born.Sub(o.Born) + restartDrift
	wasReplaced := gap >= adoptedAge && gap%adoptedAge <= 2*restartDrift
	return s.Value != o.Value && o.before(s) && !wasReplaced
}
