package record

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

// foldInto returns a copy with the records of a node, and whether it has changed.
func foldInto(t rapid.TB, n *Node, now limit.Instant, stored []byte) (rows []byte, changed bool) {
	records, err := n.Fold(now, stored, 0, Parts)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.IsSortedFunc(records, func(a, b Folded) int { return CompareKeys(a.Key, b.Key) }) {
		t.Fatal("the records are not in the order of their keys")
	}
	for _, r := range records {
		rows = append(rows, r.Rows...)
		changed = changed || r.IsNew
	}
	return rows, changed
}

func TestAFoldedCopyHasTheUsageOfAllItsWriters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const keys = 5
		rule := monthly(1_000_000)
		nodes := []*Node{lone(1), lone(2), lone(3)}
		var stored []byte
		var want [keys]limit.Amount
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			n := rapid.SampledFrom(nodes).Draw(t, "node")
			i := rapid.IntRange(0, keys-1).Draw(t, "key")
			n.Import(start, keyOf(i), rule, rapid.Uint64().Draw(t, "file")<<8|uint64(want[i]), start, 1)
			want[i]++
			if rapid.Bool().Draw(t, "saves") {
				stored, _ = foldInto(t, n, start, stored)
			}
		}
		for _, n := range nodes {
			stored, _ = foldInto(t, n, start, stored)
		}
		if _, changed := foldInto(t, nodes[0], start, stored); changed {
			t.Error("a repeated save has changed the copy")
		}
		restored := lone(4)
		if _, err := restored.Restore(start, stored); err != nil {
			t.Fatal(err)
		}
		for i := range keys {
			if got := restored.entriesOf(keyOf(i)).used(start, rule); got != want[i] {
				t.Errorf("key %d has used %d, want %d", i, got, want[i])
			}
		}
		if ended, _ := foldInto(t, nodes[0], start.Add(40*limit.Day), stored); len(ended) > 0 {
			t.Error("the copy keeps records that have ended")
		}
	})
}

// A node replaces old cells by a checkpoint. Without that in the copy too, it would grow for as long as the client is active.
func TestAFoldedCopyDoesNotGrowWithTime(t *testing.T) {
	rule := bucket(1000, limit.Hour)
	n := lone(1)
	var stored []byte
	var sizes []int
	used := limit.Amount(0)
	now := start
	for range 600 {
		now = now.Add(limit.Minute)
		n.take(now, rule, 20)
		n.with(key, func(sh *shard, r *record) { n.compact(now, n.view.Load(), sh, r) })
		stored, _ = foldInto(t, n, now, stored)
		sizes = append(sizes, len(stored))
		used = n.entriesOf(key).used(now, rule)
	}
	if early, late := slices.Max(sizes[:300]), slices.Max(sizes[300:]); late > early*11/10 {
		t.Errorf("the copy has grown from %d to %d bytes", early, late)
	}
	restored := lone(2)
	if _, err := restored.Restore(now, stored); err != nil {
		t.Fatal(err)
	}
	expectUsed(t, restored, now, rule, used)
}
