package record

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// maxCounted is the largest table that Counts examines. Operators and the manager call it every few seconds, and a pass
// over a million records takes most of a second.
const maxCounted = 10_000

// Count is the number of records of a limit, and how many of them this node owns.
type Count struct{ All, Owned int }

// census counts the records of each limit while the sweep visits them, so that Counts need not scan a large table. It has the
// counts of the pass in progress, and of the last finished one.
type census struct {
	current map[*memquota.Limit]*Count // belongs to the driver
	last    atomic.Pointer[map[*memquota.Limit]*Count]
}

// add counts one record toward the per-limit statistics of the sweep's current pass. slot is the record's index in the shard.
// A limit with very many records is only sampled, because finding each record's owner would be most of the sweep's work.
func (c *census) add(v *view, sh *shard, slot int) {
	const sampleFrom, samplePart = 100_000, 16
	part := sh.memoryAt(slot)
	n := c.current[part]
	if n == nil {
		n = &Count{}
		c.current[part] = n
	}
	if n.All >= sampleFrom && slot%samplePart != 0 {
		return
	}
	n.All++
	if v.owns(sh.slots[slot].key) {
		n.Owned++
	}
}

func (c *census) finishRound() {
	done := c.current
	c.last.Store(&done)
	c.current = map[*memquota.Limit]*Count{}
}

// Counts returns the number of records with usage, by limit ID. For a large table, the numbers are estimates: they include
// records without usage, and Owned is extrapolated from the last sweep.
func (n *Node) Counts() map[uint64]Count {
	if n.Len() <= maxCounted {
		return n.CountAll()
	}
	counts := map[uint64]Count{}
	last := *n.census.last.Load()
	n.recordRoom.Each(func(l *memquota.Limit, records int) {
		owned := 1 / float64(min(2, n.view.Load().nodes)) // an owner and a backup have each record
		if seen := last[l]; seen != nil {
			owned = float64(seen.Owned) / float64(seen.All)
		}
		counts[l.ID()] = Count{records, int(owned*float64(records) + .5)}
	})
	return counts
}

// CountAll returns the exact number of records with usage, by limit ID. It reads every record, so it is slow for a large
// table.
func (n *Node) CountAll() map[uint64]Count {
	counts := map[uint64]Count{}
	v := n.view.Load()
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for i := range sh.slots {
			r := sh.peek(i)
			last := len(r.entries) - 1
			if last < 0 || r.entries[last].kind == reset {
				continue
			}
			c := counts[r.entries[last].rule.Limit]
			c.All++
			if v.owns(r.key) {
				c.Owned++
			}
			counts[r.entries[last].rule.Limit] = c
		}
		sh.mu.Unlock()
	}
	return counts
}
