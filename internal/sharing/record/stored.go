package record

import (
	"iter"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// This file has what storage and backups need. The results of AppendChanges and AppendPart may be joined, and
// loaded in any order and any number of times. Their keys are valid for one hash seed.

// AppendChanges encodes the entries that have changed since the previous call, and appends them to b. Options.Saves must be
// set.
func (n *Node) AppendChanges(b []byte) []byte {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		for _, r := range sh.unsaved {
			r.unsaved = false
			b = appendGroups(b, r.key, r.entries, func(c *entry) bool { return c.stamp > sh.saved })
		}
		sh.unsaved = nil
		sh.saved = sh.stamp
		sh.mu.Unlock()
	}
	return b
}

// AppendPart encodes all records of shard number part, in the form that Load and Restore read, and appends them to b.
func (n *Node) AppendPart(b []byte, part int) []byte {
	sh := &n.shards[part]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for i := range sh.slots {
		r := sh.peek(i)
		b = appendGroups(b, r.key, r.entries, nil)
	}
	return sh.appendUnknown(b)
}

// Load merges entries from this node's disk, before the node has peers. It neither sends nor saves them again.
func (n *Node) Load(now limit.Instant, b []byte) error { return n.LoadParts(now, b, nil) }

// LoadParts merges entries from this node's disk like Load, but only into the shards that wanted accepts. A nil wanted
// accepts all.
func (n *Node) LoadParts(now limit.Instant, b []byte, wanted func(part int) bool) error {
	return n.eachGroup(now, b, wanted, func(sh *shard, r *record, in entries) {
		for i := range in {
			n.keepVoided(sh, r, &in[i], false)
			if _, changed := r.entries.merge(&in[i]); changed {
				sh.trackHolds(r, &in[i])
			}
		}
		r.checkAt = 0
		if r.activity != nil {
			r.cached.rule = nil
		}
	})
}

// Restore merges entries from a backup, and sends them to their keepers. It returns how many records gained something new; a
// large record may count more than once. After an error, a part of the entries may be merged.
func (n *Node) Restore(now limit.Instant, b []byte) (changed int, err error) {
	err = n.eachGroup(now, b, nil, func(sh *shard, r *record, in entries) {
		if n.merge(now, sh, r, in, self) {
			changed++
		}
	})
	return changed, err
}

func (n *Node) eachGroup(now limit.Instant, b []byte, wanted func(part int) bool, f func(*shard, *record, entries)) error {
	return decodeGroups(b, func(key limit.Key, in entries, _ []byte) {
		isWanted := wanted == nil || wanted(PartOf(key))
		if len(in) == 0 || !isWanted {
			return
		}
		sh := n.shardOf(key)
		sh.mu.Lock()
		defer sh.mu.Unlock()
		in = sh.keepUnknown(key, in)
		if len(in) == 0 {
			return
		}
		n.noteFutureUsage(now, in)
		r := n.open(now, sh, key, in[0].rule)
		f(sh, r, in)
		if len(r.entries) <= crowdedStoredEntries { // a larger one may have many more groups
			n.putAway(now, sh, r)
		}
	})
}

// Import adds a count from a file of format 1: the tokens that a client had used at one enforcer by the given time. If a key is
// imported twice with the same file ID, only the newer count is kept.
func (n *Node) Import(now limit.Instant, key limit.Key, rule *Rule, file uint64, at limit.Instant, tokens limit.Amount) {
	at = max(at, imported)
	c := entry{
		kind: cell, rule: rule, end: rule.sliceEnd(at), since: imported, writer: file, at: at,
		charged: min(max(0, tokens), maxTokens), refunded: min(max(0, -tokens), maxTokens),
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	n.merge(now, sh, n.open(now, sh, key, rule), entries{c}, self)
}

// Summary describes one record.
type Summary struct {
	Key     limit.Key
	Rule    *Rule         // of the latest entries
	State   decide.State  // under Rule
	Changed limit.Instant // about the time of the last request
	Rows    int
	Owned   bool // this node is the owner
	Kept    bool // it is the owner or the backup
	Written bool // it has a cell of this process
}

// All yields the records that still have usage. It copies one shard at a time, so it holds no lock while it yields.
func (n *Node) All(now limit.Instant) iter.Seq[Summary] {
	return n.AllOf(now, func(uint64) bool { return true })
}

// AllOf yields the records that still have usage, of the limits whose IDs wanted accepts. It skips other records without
// decoding them. The ID 0 stands for all limits that callers send in their requests.
func (n *Node) AllOf(now limit.Instant, wanted func(limit uint64) bool) iter.Seq[Summary] {
	return func(yield func(Summary) bool) {
		var part []Summary
		for i := range n.shards {
			part = n.summarize(now, &n.shards[i], wanted, part[:0])
			for _, s := range part {
				if !yield(s) {
					return
				}
			}
		}
	}
}

func (n *Node) summarize(now limit.Instant, sh *shard, wanted func(uint64) bool, out []Summary) []Summary {
	v := n.view.Load()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for i := range sh.slots {
		if !wanted(sh.memoryAt(i).ID()) {
			continue
		}
		r := sh.peek(i)
		if l := n.read(now, r); l.rule != nil && l.rule.Params.IdleAt(l.state) > now {
			written := slices.ContainsFunc(r.entries, func(c entry) bool { return c.own })
			out = append(out, Summary{Written: written, Key: r.key, Rule: l.rule, State: l.state, Changed: l.at, Rows: len(r.entries), Owned: v.owns(r.key), Kept: v.keeps(r.key)})
		}
	}
	return out
}
