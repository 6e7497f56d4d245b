// Package ring determines which node owns a key, and which node is its backup. All nodes
// compute the same result from the same members. When a node joins or leaves, hardly any keys
// move except its own.
//
// There are two ways:
//
//   - A Ring is for approximate sharing. It uses rendezvous hashing (Thaler and Ravishankar,
//     1998) over at most MaxOwners nodes. It is built at once, and a lookup computes a hash for
//     each node. Use it for rare lookups.
//   - A Table is for exact sharing. All nodes own about the same number of keys, and the backup
//     is in another zone. A lookup takes 3 ns for any number of nodes, but building a Table
//     takes milliseconds. Use it for a lookup in each request, or if the memory of each node
//     should shrink as the pool grows.
package ring

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// MaxOwners is the highest number of nodes in a Ring. It bounds the cost of a lookup, and
// the number of nodes that each node reports to. Larger: slower lookups. Smaller: the
// owners of a large pool have more work.
const MaxOwners = 64

// Ring is a set of nodes. It is immutable and safe for concurrent use. The zero Ring is empty.
type Ring struct {
	nodes []hashedNode // at most MaxOwners
}

// hashedNode is a node with the hash of its name.
type hashedNode struct {
	hash   uint64
	number int32
}

// Node is a node as a Ring sees it.
type Node struct {
	Name   limit.NodeID // the same at all nodes
	Number int32        // chosen by the caller; Owner returns it
}

// New returns a Ring. Names must differ. If there are more than MaxOwners nodes, it takes those
// with the highest hashes.
func New(nodes []Node) Ring {
	hashed := make([]hashedNode, 0, len(nodes))
	for _, n := range nodes {
		hashed = append(hashed, hashedNode{Hash(n.Name), n.Number})
	}
	slices.SortFunc(hashed, func(a, b hashedNode) int { return cmp.Compare(b.hash, a.hash) })
	return Ring{hashed[:min(len(hashed), MaxOwners)]}
}

// Owner returns the numbers of the node that owns a key, and of its backup: the node that would
// own the key without the owner. A number is -1 if there is no such node.
func (r Ring) Owner(k limit.Key) (owner, backup int32) {
	owner = -1
	backup = -1
	var highest, second uint64 // weights of the two nodes
	for _, node := range r.nodes {
		weight := mix(node.hash ^ k.Hi)
		switch {
		case owner < 0 || weight > highest:
			backup = owner
			second = highest
			owner = node.number
			highest = weight
		case backup < 0 || weight > second:
			backup = node.number
			second = weight
		}
	}
	return owner, backup
}

// Hash returns the 64-bit FNV-1a hash of a name, mixed once more. It must stay the same in
// every version: nodes of different versions must agree on the owners.
func Hash(name limit.NodeID) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 1099511628211
	}
	return mix(h)
}

// mix is the finalizer of splitmix64 (Steele, Lea and Flood, 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
