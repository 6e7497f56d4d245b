package hitcount_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

const hourEnds = 3600 // seconds since 1970

func hit(n *hitcount.Node, client int, ends uint64) hitcount.ID {
	id := hitcount.ID{Key: idOf(client).Key, Ends: ends}
	n.Begin(0, &hitcount.Call{Hits: []hitcount.Hit{{ID: id, Hits: 1}}})
	return id
}

func storingNode(maxCounts int) *hitcount.Node {
	n := hitcount.New(maxCounts)
	n.KeepChanges()
	return n
}

func TestAChangeIsListedOnce(t *testing.T) {
	n := storingNode(10)
	for _, want := range []uint64{2, 4} {
		hit(n, 1, 60)
		hit(n, 1, hourEnds)
		id := hit(n, 1, hourEnds)
		if got, incomplete := n.TakeChanges(); incomplete || !slices.Equal(got, []hitcount.Count{{ID: id, Total: want}}) {
			t.Errorf("the changes are %v, want only the hour with %d", got, want)
		}
	}
}

func TestThePartsHaveWhatAFloodLeaves(t *testing.T) {
	n := storingNode(1000)
	var ids []hitcount.ID
	for i := range 20_000 {
		ids = append(ids, hit(n, i%3001, uint64(hourEnds*(1+i%2))))
	}
	want := map[hitcount.ID]uint64{}
	for _, id := range ids {
		if total := n.Total(id); total > 0 {
			want[id] = total
		}
	}
	got := map[hitcount.ID]uint64{}
	for part := range hitcount.Parts {
		for _, c := range n.Part(part) {
			got[c.ID] += c.Total
		}
	}
	if !maps.Equal(got, want) || n.Lasting() != 1000 {
		t.Errorf("the parts have %d hit counts, which differ from the %d of the table", len(got), n.Lasting())
	}
	if changes, incomplete := n.TakeChanges(); len(changes) > 1000 || !incomplete {
		t.Errorf("%d changes are listed, incomplete: %v", len(changes), incomplete)
	}
}

func TestRestoredCountsOnlyRaiseTotalsAndReachThePeers(t *testing.T) {
	p := newPool(1)
	p.call(0, 0, 5)
	p.Run(limit.Second)
	ended := hitcount.ID{Key: idOf(2).Key, Ends: 1}
	for range 2 {
		p.nodes[0].Restore(p.Now(), []hitcount.Count{{ID: idOf(0), Total: 3}, {ID: idOf(1), Total: 7}, {ID: ended, Total: 1}})
		if p.nodes[0].Total(ended) != 0 {
			t.Error("a window that has ended is restored")
		}
		p.Run(limit.Second)
		p.allHave(t, 0, 5)
		p.allHave(t, 1, 7)
	}
}

// FuzzDecodeCounts checks that stored hit counts are written again as they were read, and that a node accepts them.
func FuzzDecodeCounts(f *testing.F) {
	f.Add(hitcount.AppendCounts(nil, []hitcount.Count{{ID: hitcount.ID{Ends: hourEnds}, Total: 300}, {ID: idOf(1), Total: 1}}))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, value []byte) {
		counts, _ := hitcount.DecodeCounts(value)
		if again, err := hitcount.DecodeCounts(hitcount.AppendCounts(nil, counts)); err != nil || !slices.Equal(again, counts) {
			t.Errorf("%v is read as %v: %v", counts, again, err)
		}
		storingNode(2).Restore(0, counts)
	})
}

// BenchmarkHit counts at a node with a million hit counts. The storage takes the changes after every 20,000 hits.
func BenchmarkHit(b *testing.B) {
	const size = 1_000_000
	for name, n := range map[string]*hitcount.Node{"memory": hitcount.New(size), "stored": storingNode(size)} {
		for client := range size {
			hit(n, client, hourEnds)
		}
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if i%20_000 == 0 {
					n.TakeChanges()
				}
				hit(n, i*7919%size, hourEnds)
			}
		})
	}
}
