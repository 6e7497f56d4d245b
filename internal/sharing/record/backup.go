package record

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Combine merges the records that several nodes have encoded with AppendPart, so that each entry appears once. It returns the
// merged records, encoded in key order, and how many there are.
func Combine(copies ...[]byte) (b []byte, records int, err error) {
	all := map[limit.Key]entries{}
	for _, c := range copies {
		err := decodeGroups(c, func(key limit.Key, in entries, _ []byte) {
			rs := all[key]
			for i := range in {
				rs.merge(&in[i])
			}
			all[key] = rs
		})
		if err != nil {
			return nil, 0, err
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(all), CompareKeys) {
		b = appendGroups(b, key, all[key], nil)
	}
	return b, len(all), nil
}

// Split calls f for each piece of the encoded records in b. A piece, or group, has entries of one record, and is valid input
// for Restore by itself. A large record has several pieces.
func Split(b []byte, f func(key limit.Key, group []byte)) error {
	return decodeGroups(b, func(key limit.Key, _ entries, group []byte) { f(key, group) })
}

func decodeGroups(b []byte, f func(key limit.Key, in entries, group []byte)) error {
	return new(decoder).eachGroup(b, f)
}

// eachGroup calls f for each group in b. F must not keep the entries.
func (d *decoder) eachGroup(b []byte, f func(key limit.Key, in entries, group []byte)) error {
	for r := wire.NewReader(b); r.Len() > 0; {
		var key limit.Key
		start := len(b) - r.Len()
		key, d.entries = d.group(&r, d.entries[:0])
		if r.Failed() || len(d.entries) == 0 {
			return ErrMalformed
		}
		f(key, d.entries, b[start:len(b)-r.Len()])
	}
	return nil
}

// Stamps has the stamp of the latest change in each shard. It marks a moment, so that Undelivered can tell whether the
// changes up to that moment have been replicated.
type Stamps [Parts]uint64

// Stamps returns the latest stamp of each shard. Pass the result to Undelivered to check whether the changes up to now have
// reached their keepers.
func (n *Node) Stamps() *Stamps {
	s := new(Stamps)
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		s[i] = sh.stamp
		sh.mu.Unlock()
	}
	return s
}

// Undelivered filters keys in place, and returns those whose records have changes that their keepers have not acknowledged yet.
// The second argument is a snapshot from Node.Stamps; changes made after it need not be acknowledged.
func (n *Node) Undelivered(keys []limit.Key, until *Stamps) []limit.Key {
	return slices.DeleteFunc(keys, func(key limit.Key) bool {
		delivered := true
		n.ifActive(key, func(_ *shard, r *record) { delivered = r.quiet() || r.delivered >= until[PartOf(key)] })
		return delivered
	})
}

// HandingOver reports whether this node may lack records that it keeps, or still sends records to their new keepers.
// Only the driver may call it.
func (n *Node) HandingOver() bool {
	return !n.synced || slices.ContainsFunc(n.peers, (*peer).awaitsHandOver)
}
