package memquota

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

func TestAnEvictionComparesAWholeSampleAndReadsNoSlotTwice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		slots := rapid.IntRange(0, 5000).Draw(t, "slots")
		candidates := rapid.IntRange(0, slots).Draw(t, "candidates")
		reads := make([]int, slots)
		var compared []int
		own := newModel(11).Of(11, 0)
		s := Slots{
			Len: slots, Sample: 8,
			Key: limit.Key{Hi: rapid.Uint64().Draw(t, "high"), Lo: rapid.Uint64().Draw(t, "low")},
			Limit: func(slot int) *Limit {
				reads[slot]++
				if slot < candidates {
					return own
				}
				return nil
			},
			Worth: func(slot int) float64 {
				compared = append(compared, slot)
				return float64(slot)
			},
		}
		victim := s.choose(func(*Limit) bool { return true }).slot
		if slots > 0 && slices.Max(reads) > 1 {
			t.Errorf("a slot was read %d times", slices.Max(reads))
		}
		if len(compared) != min(candidates, s.Sample) {
			t.Fatalf("%d of %d candidates were compared", len(compared), candidates)
		}
		want := -1
		if candidates > 0 {
			want = slices.Min(compared)
		}
		if victim != want {
			t.Errorf("the victim among %v is %d", compared, victim)
		}
	})
}

// Clients that arrive together get neighbouring slots. A sample of neighbours could consist of locked accounts alone.
func TestASampleIsSpreadOverTheSlots(t *testing.T) {
	const slots, locked, others, evictions = 4000, 16, 112, 20_000
	random := rand.New(rand.NewPCG(1, 2))
	own := newModel(11).Of(11, 0)
	reads := 0
	s := Slots{
		Len: slots, Sample: 8,
		Limit: func(slot int) *Limit {
			reads++
			if slot < locked || slot >= slots-others {
				return own
			}
			return nil
		},
		Worth: func(slot int) float64 { return -float64(slot) },
	}
	resets := 0
	for range evictions {
		s.Key = limit.Key{Hi: random.Uint64(), Lo: random.Uint64()}
		if s.choose(func(*Limit) bool { return true }).slot < locked {
			resets++
		}
	}
	if resets > 0 {
		t.Errorf("%d of %d evictions have reset a locked account", resets, evictions)
	}
	mean := reads / evictions
	want := s.Sample * slots / (locked + others)
	if mean > want+want/10 {
		t.Errorf("an eviction reads %d slots on average, want about %d", mean, want)
	}
}

func TestAFloodAtItsReserveMakesNoFutileSearch(t *testing.T) {
	m := newTieredModel((*Plan).NewGrowingTable)
	const longer, reserve = 100 * entriesPerDecision, 100 * entriesPerDecision / reservePart // so one ranking serves many decisions
	m.Of(monthly, 0).Add(longer)
	flooded := m.Of(hourly, 0)
	flooded.Add(reserve + 1)
	m.entries = []uint64{monthly, hourly}
	if slot := m.Victim(0, flooded, m.slots()); slot != 1 {
		t.Fatalf("above the reserve, the victim is %d", slot)
	}
	flooded.Add(-1)
	s := m.slots()
	s.Limit = func(int) *Limit {
		t.Error("a slot was read, although no limit has an entry to give up")
		return nil
	}
	if slot := m.Victim(0, flooded, s); slot >= 0 {
		t.Errorf("at the reserve, the victim is %d", slot)
	}
}
