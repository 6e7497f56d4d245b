package record

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file merges the records of a node into a copy that has little room, and that several nodes write.

// Lists that grow step by step leave several times their size as garbage, whose collection costs as much as a fold. These sizes
// avoid that. They are in bytes.
const (
	smallRecord = 64 // encoded; few records are smaller
	rowsChunk   = 64 << 10
	largeRecord = 1 << 10 // encoded; few records are larger
)

// Folded is one record of such a copy.
type Folded struct {
	Key   limit.Key
	Rows  []byte // encoded, as by AppendPart
	IsNew bool   // the copy had no such record, or another version
}

// Fold merges the records of the shards from first to before end into stored, which has records in the order of their keys. It
// returns them in that order, without those that have ended. It changes no record of the node.
func (n *Node) Fold(now limit.Instant, stored []byte, first, end int) ([]Folded, error) {
	own := n.encodeShards(first, end)
	rules := n.own.Load()
	all := make([]Folded, 0, max(len(own), len(stored)/smallRecord))
	var d decoder
	var malformed error
	add := func(r Folded, rs entries, ownRows []byte) {
		if ownRows != nil && !bytes.Equal(ownRows, r.Rows) {
			malformed = cmp.Or(malformed, d.mergeInto(&rs, ownRows))
			rs.dropReplaced(now, rules)
			merged := appendGroups(make([]byte, 0, len(r.Rows)+len(ownRows)), r.Key, rs, nil)
			r.IsNew = !bytes.Equal(merged, r.Rows)
			r.Rows = merged
		}
		if rs.lasts(now, rules) || n.keptUntil(rs.endsAt(now, rules)) > now {
			all = append(all, r)
		}
	}
	var scratch entries
	addOnlyOwn := func() {
		add(Folded{Key: own[0].Key}, scratch[:0], own[0].Rows)
		own = own[1:]
	}
	scratch = make(entries, 0, crowdedEntries)
	err := eachRecord(stored, func(key limit.Key, rs entries, rows []byte) {
		for len(own) > 0 && CompareKeys(own[0].Key, key) < 0 {
			addOnlyOwn()
		}
		var ownRows []byte
		if len(own) > 0 && own[0].Key == key {
			ownRows = own[0].Rows
			own = own[1:]
		}
		add(Folded{Key: key, Rows: rows}, rs, ownRows)
	})
	for len(own) > 0 {
		addOnlyOwn()
	}
	return all, cmp.Or(err, malformed)
}

// HasUsage reports whether some stored records have usage that has not ended.
func HasUsage(now limit.Instant, b []byte) (found bool, err error) {
	err = eachRecord(b, func(_ limit.Key, rs entries, _ []byte) { found = found || rs.lasts(now, nil) })
	return found, err
}

// FirstUse returns when the oldest entry of some stored records began, or limit.Never without any.
func FirstUse(b []byte) (first limit.Instant, err error) {
	first = limit.Never
	err = decodeGroups(b, func(_ limit.Key, in entries, _ []byte) {
		for i := range in {
			first = min(first, in[i].origin())
		}
	})
	return first, err
}

// lasts reports whether stored entries may still count, in this release or in a later one.
func (rs entries) lasts(now limit.Instant, own *OwnRules) bool {
	return len(rs) > 0 && (slices.ContainsFunc(rs, isUnknown) || rs.endsAt(now, own) > now)
}

// encodeShards returns the records of some shards that have entries, in the order of their keys.
func (n *Node) encodeShards(first, end int) (all []Folded) {
	var b []byte
	for part := first; part < end; part++ {
		sh := &n.shards[part]
		sh.mu.Lock()
		all = slices.Grow(all, len(sh.slots)*(end-part)) // shards have about the same size
		for i := range sh.slots {
			if cap(b)-len(b) < largeRecord {
				b = make([]byte, 0, rowsChunk)
			}
			r := sh.peek(i)
			start := len(b)
			b = appendGroups(b, r.key, r.entries, nil)
			if len(b) > start {
				all = append(all, Folded{Key: r.key, Rows: b[start:len(b):len(b)]})
			}
		}
		sh.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b Folded) int { return CompareKeys(a.Key, b.Key) })
	return all
}

// dropReplaced folds the entries that the latest checkpoint of a record covers. A merge alone would keep them for ever.
func (rs *entries) dropReplaced(now limit.Instant, own *OwnRules) {
	first := rs.firstCell()
	if first == 0 || (*rs)[first-1].kind != checkpoint || slices.ContainsFunc(*rs, isUnknown) {
		return
	}
	before := (*rs)[first-1].since
	isCovered := func(c entry) bool { return c.kind != reset && c.since < before && !c.rule.OnlyBills() }
	if slices.ContainsFunc(*rs, isCovered) && rs.mayCompact(now, before, own) {
		rs.compact(now, before, own)
	}
}

// ByWorth returns records in the order in which they should get room. As in a full table, the limit with the most records gives
// way, and begins with those that have used the smallest part of their burst.
func (n *Node) ByWorth(now limit.Instant, records []Folded) []Folded {
	type ranked struct {
		Folded
		limit uint64
		used  float64
		place int // among the records of its limit
	}
	all := make([]ranked, len(records))
	var d decoder
	var r record
	for i, f := range records {
		r.entries = r.entries[:0]
		_ = d.mergeInto(&r.entries, f.Rows) // Fold has checked them
		all[i] = ranked{Folded: f, limit: r.entries.latestRule().Limit, used: n.usedPart(now, &r)}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(b.used, a.used) })
	places := map[uint64]int{}
	for i := range all {
		all[i].place = places[all[i].limit]
		places[all[i].limit]++
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.place, b.place) })
	sorted := make([]Folded, len(all))
	for i := range all {
		sorted[i] = all[i].Folded
	}
	return sorted
}

// eachRecord calls f for each record in b, whose groups must follow each other. F may change the entries, but must not keep them.
func eachRecord(b []byte, f func(key limit.Key, rs entries, rows []byte)) error {
	var key limit.Key
	var rs entries
	size := 0
	finish := func() {
		if size > 0 {
			f(key, rs, b[:size:size])
		}
		b = b[size:]
		rs = rs[:0]
		size = 0
	}
	err := decodeGroups(b, func(next limit.Key, in entries, group []byte) {
		if next != key {
			finish()
		}
		key = next
		size += len(group)
		for i := range in {
			rs.merge(&in[i])
		}
	})
	finish()
	return err
}

// mergeInto merges the encoded groups of one record into its entries.
func (d *decoder) mergeInto(rs *entries, rows []byte) error {
	return d.eachGroup(rows, func(_ limit.Key, in entries, _ []byte) {
		for i := range in {
			rs.merge(&in[i])
		}
	})
}
