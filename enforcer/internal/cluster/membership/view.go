package membership

import "slices"

// State is the state of a member.
type State uint8

const (
	// Alive members answer.
	Alive State = iota

	// Leaving members have announced that they will stop. They still answer and report usage,
	// but must not own counters.
	Leaving

	// Unreachable members do not answer, but may not be dead. Either discovery still lists
	// them, or it never listed them and they were alive within the last minute. They may
	// be alive on the other side of a network partition.
	Unreachable
)

// String returns the name of the state.
func (s State) String() string {
	switch s {
	case Alive:
		return "Alive"
	case Leaving:
		return "Leaving"
	case Unreachable:
		return "Unreachable"
	default:
		return "Unknown"
	}
}

// Member is one enforcer. Members can be compared with ==.
type Member struct {
	// Name is the name of the enforcer, unique in the pool.
	Name string

	// Address is where it receives gossip: ip:port, with an IPv6 address in brackets. It is empty for
	// the enforcer itself until it knows of a peer.
	Address string

	// State is never Unreachable for the enforcer itself.
	State State

	// Zone is the zone that the enforcer announces, or empty if unknown. It learns its zone
	// from discovery. The others use the announced zone, so all agree even when their discovery
	// differs. In a pool with one zone, it stands for the enforcer's Kubernetes node.
	Zone string

	// Guest is that of its Options.
	Guest bool

	// Older means that it announces an earlier revision of the protocols than this enforcer.
	Older bool
}

// View lists who belongs to the pool, as one enforcer sees it. The views of all enforcers agree
// within a fraction of a second after the last change.
type View struct {
	// Self is this enforcer.
	Self Member

	// Members are the other enforcers, ordered by name. Dead ones are not included. An enforcer is
	// dead if it has left, or if it does not answer and discovery no longer lists it. A guest is dead
	// as soon as it does not answer.
	Members []Member

	// Expected is the number of enforcers that the pool should have. It includes this one, the
	// Members, and enforcers that discovery lists as serving although this one never met them.
	// Enforcers that have left do not count, even if a fixed list still has them.
	Expected int

	// Listed reports whether discovery has listed any node. Expected is complete only then.
	Listed bool
}

func (v View) equal(other View) bool {
	return v.Self == other.Self && v.Expected == other.Expected && v.Listed == other.Listed && slices.Equal(v.Members, other.Members)
}
