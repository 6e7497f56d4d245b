package keyindex

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

// table has slots without gaps.
type table struct {
	index Index
	keys  []limit.Key
}

func (t *table) keyAt(slot int) limit.Key { return t.keys[slot] }

func (t *table) add(key limit.Key) {
	t.index.Add(key, len(t.keys))
	t.keys = append(t.keys, key)
}

func (t *table) remove(slot int) {
	last := len(t.keys) - 1
	t.index.Remove(t.keys[slot], slot)
	if slot != last {
		t.index.Move(t.keys[last], last, slot)
		t.keys[slot] = t.keys[last]
	}
	t.keys = t.keys[:last]
}

func TestAnIndexAgreesWithASearchOfTheSlots(t *testing.T) {
	var keys []limit.Key // two of them share each hash
	for i := range uint64(64) {
		keys = append(keys, limit.Key{Hi: i % 2, Lo: i / 2})
	}
	rapid.Check(t, func(t *rapid.T) {
		var slots table
		for _, changed := range rapid.SliceOfN(rapid.SampledFrom(keys), 100, 300).Draw(t, "added or removed") {
			if slot := slices.Index(slots.keys, changed); slot >= 0 {
				slots.remove(slot)
			} else {
				slots.add(changed)
			}
			for _, key := range keys {
				if got, want := slots.index.Find(key, slots.keyAt), slices.Index(slots.keys, key); got != want {
					t.Fatalf("%v is in slot %d, want %d", key, got, want)
				}
			}
			if got := slots.index.Len(); got != len(slots.keys) {
				t.Fatalf("%d keys, want %d", got, len(slots.keys))
			}
		}
	})
}

// Each key depends on the slot found before it, so the processor cannot overlap the lookups. Nor can it in an enforcer.
func BenchmarkFind(b *testing.B) {
	const clients = 1_000_000
	keyOf := func(i int) limit.Key { return limit.Key{Hi: rand.NewPCG(uint64(i), 0).Uint64(), Lo: uint64(i)} }
	var slots table
	byKey := map[limit.Key]uint32{}
	for i := range clients {
		slots.add(keyOf(i))
		byKey[keyOf(i)] = uint32(i)
	}
	run := func(name string, find func(limit.Key) int) {
		b.Run(name, func(b *testing.B) {
			for client := 0; b.Loop(); {
				client = int(slots.keyAt(find(keyOf(client))).Lo+7919) % clients
			}
		})
	}
	run("index", func(key limit.Key) int { return slots.index.Find(key, slots.keyAt) })
	run("map", func(key limit.Key) int { return int(byKey[key]) })
}
