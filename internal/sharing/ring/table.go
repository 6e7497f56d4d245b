package ring

import (
	"github.com/sluice-dev/sluice/internal/limit"
)

// Partitions is the number of partitions of a Table. Partitions and the function Partition must
// stay the same in every version: nodes of different versions must agree on the owners.
const Partitions = 1 << 16

// Partition returns the partition of a key: the lowest 16 bits of its first half. Stores
// use the highest bits for the shard, and the second half for the place in it. So the keys
// of one owner fill its shards evenly.
func Partition(k limit.Key) uint16 { return uint16(k.Hi) }

// Member is a node as a Table sees it.
type Member struct {
	Name   limit.NodeID // the same at all nodes
	Number int32        // chosen by the caller, at least 0; Owner returns it
	Zone   string       // empty if unknown; members without a zone count as one zone

	// Down means that the member does not answer, but has not left. It keeps its place, and its
	// backups own its keys until it is back. No other key gets another owner.
	Down bool
}

// Table knows the owner and the backup of each key. It is immutable and safe for concurrent
// use, and needs 512 KB. The zero Table has no members.
//
// An owner has at most 9/8 of the mean number of partitions. The backup is in another zone than
// the owner, if the other zones have a fifth of all members and one that is up.
type Table struct {
	places *[Partitions]place // nil with fewer than two members
	solo   int32              // number of the only member plus 1; 0: none
}

// place has the numbers of a partition's owner and backup, or -1.
type place struct{ owner, backup int32 }

// NewTable returns the Table of some members, whose names must differ. Their order does not
// matter. It takes some milliseconds, for ten members as for thousands.
func NewTable(members []Member) *Table {
	if len(members) == 1 && !members[0].Down {
		return &Table{solo: members[0].Number + 1}
	}
	return newTable(members, maxPartitions(len(members)))
}

// maxPartitions returns how many partitions one of n members may own: 9/8 of the mean, rounded
// up. With a lower bound, more partitions change their owner when a member joins or leaves.
// With a higher bound, some members own many more keys than others.
func maxPartitions(n int) int {
	n = max(n, 1)
	return (9*Partitions + 8*n - 1) / (8 * n)
}

// Owner returns the numbers of the member that owns a key and of its backup, which holds a
// copy. A number is -1 if there is no such member. Both are up.
func (t *Table) Owner(k limit.Key) (owner, backup int32) { return t.At(Partition(k)) }

// At is like Owner, for all keys of a partition.
func (t *Table) At(partition uint16) (owner, backup int32) {
	if t.places == nil {
		return t.solo - 1, -1
	}
	p := &t.places[partition]
	return p.owner, p.backup
}
