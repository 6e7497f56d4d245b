package record

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Combine merges the results of AppendPart from several nodes, so that each entry appears once. It orders the records
// by their keys, and returns their number.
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

// Split calls f for each group of entries. A group is valid input for Restore, and a large record has several.
func Split(b []byte, f func(key limit.Key, group []byte)) error {
	return decodeGroups(b, func(key limit.Key, _ entries, group []byte) { f(key, group) })
}

func decodeGroups(b []byte, f func(key limit.Key, in entries, group []byte)) error {
	var d decoder
	var in entries
	for r := wire.NewReader(b); r.Len() > 0; {
		var key limit.Key
		start := len(b) - r.Len()
		key, in = d.group(&r, in[:0])
		if r.Failed() || len(in) == 0 {
			return ErrMalformed
		}
		f(key, in, b[start:len(b)-r.Len()])
	}
	return nil
}

// Stamps are the progress of a node's changes at one moment, for Undelivered.
type Stamps [Parts]uint64

// Stamps returns the present progress.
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

// Undelivered removes the keys whose other keepers have acknowledged all changes until the stamps.
func (n *Node) Undelivered(keys []limit.Key, until *Stamps) []limit.Key {
	return slices.DeleteFunc(keys, func(key limit.Key) bool {
		delivered := true
		n.ifActive(key, func(_ *shard, r *record) { delivered = r.quiet() || r.delivered >= until[PartOf(key)] })
		return delivered
	})
}

// HandingOver reports whether this node may lack records that it keeps, or still sends records to their new keepers.
// It belongs to the driver.
func (n *Node) HandingOver() bool {
	return !n.synced || slices.ContainsFunc(n.peers, (*peer).awaitsHandOver)
}
