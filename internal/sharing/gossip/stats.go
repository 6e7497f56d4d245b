package gossip

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Stats are counts since the start of a Node.
type Stats struct {
	Frames    uint64 // frames received, including the four kinds below
	Malformed uint64 // frames of another protocol or version
	Strange   uint64 // frames from an address outside the pool
	Clashing  uint64 // frames from another node with this node's name
	Foreign   uint64 // frames ignored because of another hash seed

	Entries   uint64 // entries received, including the two kinds below
	Stale     uint64 // entries older than one that was applied before
	Misplaced uint64 // entries for another owner

	Reports   uint64 // entries sent to owners
	States    uint64 // updates sent as an owner
	Lost      uint64 // reports and updates that were lost and sent again
	Sent      uint64 // frames sent, including relayed ones
	SentBytes uint64 // size of the frames sent, without network headers
	Passed    uint64 // frames relayed between two peers

	Reseeded uint64 // times that this node adopted another seed, and deleted all counters
	Homes    int    // counters that this node owns
	Shared   int    // counters that are shared now

	// Incomplete reports whether this node joined without the counters of some peers, after joinWait.
	Incomplete bool

	// Founded means that no other enforcer had joined when this node did, as far as it knew.
	Founded bool

	// Over is the number of tokens that the pool admitted beyond each limit, of the counters
	// that this node owns.
	Over map[uint64]float64
}

func (s *Stats) over(id estimate.ID, tokens float64) {
	if tokens > 0 {
		if s.Over == nil {
			s.Over = map[uint64]float64{}
		}
		s.Over[id.Limit] += tokens
	}
}

// Stats returns the counts so far.
func (n *Node) Stats() Stats {
	s := n.stats
	s.Homes = len(n.ledgers.list)
	s.Shared = n.counters.Shared()
	s.Over = maps.Clone(n.stats.Over)
	if s.Over == nil {
		s.Over = map[uint64]float64{}
	}
	return s
}

// Peer is this node's view of a peer.
type Peer struct {
	Member

	// LastHeard is the time of the peer's last frame. It is valid if Heard.
	Heard     bool
	LastHeard limit.Instant
}

// Peers appends all peers to list, ordered by address.
func (n *Node) Peers(list []Peer) []Peer {
	from := len(list)
	for _, p := range n.byAddr {
		list = append(list, Peer{Member: p.Member, Heard: p.heard, LastHeard: p.lastHeard})
	}
	slices.SortFunc(list[from:], func(a, b Peer) int { return strings.Compare(a.Address, b.Address) })
	return list
}
