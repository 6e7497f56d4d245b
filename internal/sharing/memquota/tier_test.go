package memquota

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The limits of namespace 1 in the order in which they give way, and one of another namespace.
const minutely, hourly, monthly, listed, foreign = 11, 12, 13, 14, 21

func newTieredModel(newTable func(*Plan) *Table) *model {
	const month = 30 * limit.Day
	m := &model{random: rand.New(rand.NewPCG(1, 2))}
	m.Table = newTable(&m.plan)
	m.plan.SetLimits(map[uint64]Claim{
		minutely: {"1", limit.Minute, false}, hourly: {"1", limit.Hour, false}, monthly: {"1", month, false}, listed: {"1", month, true},
		foreign: {"2", limit.Second, false},
	})
	return m
}

// grow is insert for a growing table. It evicts twice if the table has grown too much.
func (m *model) grow(id uint64) (victims []uint64) {
	for len(victims) < 2 && len(m.entries) >= size && !m.Spares(0, int64(len(m.entries)-size)) {
		i := m.Victim(0, m.Of(id, 0), m.slots())
		if i < 0 {
			break
		}
		m.Of(m.entries[i], 0).Add(-1)
		victims = append(victims, m.entries[i])
		m.entries = slices.Delete(m.entries, i, i+1)
	}
	m.entries = append(m.entries, id)
	m.Of(id, 0).Add(1)
	return victims
}

func TestLongerLimitsGiveWayLast(t *testing.T) {
	type sizes = map[uint64]int
	for name, tc := range map[string]struct {
		steps          []step
		fixed, growing sizes
	}{
		"a flood follows the customers":     {[]step{{monthly, 900}, {hourly, 5000}}, sizes{monthly: 900, hourly: 300}, sizes{monthly: 900, hourly: 412}},
		"the customers follow a flood":      {[]step{{hourly, 5000}, {monthly, 900}}, sizes{monthly: 900, hourly: 300}, sizes{monthly: 900, hourly: 412}},
		"the customers fill the table":      {[]step{{monthly, 1200}, {hourly, 5000}}, sizes{monthly: 1066, hourly: 134}, sizes{monthly: 1200, hourly: 150}},
		"a short limit keeps its reserve":   {[]step{{hourly, 500}, {monthly, 5000}}, sizes{monthly: 1067, hourly: 133}, sizes{monthly: 1200, hourly: 150}},
		"short limits share the reserve":    {[]step{{hourly, 500}, {minutely, 500}, {monthly, 5000}}, sizes{hourly: 66, minutely: 66}, sizes{hourly: 75, minutely: 75}},
		"invented clients go before listed": {[]step{{listed, 900}, {monthly, 5000}}, sizes{listed: 900, monthly: 300}, sizes{listed: 900, monthly: 412}},
		"other namespaces keep their part":  {[]step{{foreign, 5000}, {hourly, 5000}, {monthly, 5000}}, sizes{foreign: 600}, sizes{foreign: 600}},
	} {
		t.Run(name, func(t *testing.T) {
			fixed, growing := newTieredModel((*Plan).NewTieredTable), newTieredModel((*Plan).NewGrowingTable)
			for _, s := range tc.steps {
				for range s.count {
					fixed.insert(s.limit)
					growing.grow(s.limit)
				}
			}
			for m, want := range map[*model]sizes{fixed: tc.fixed, growing: tc.growing} {
				for id, want := range want {
					if got := int(m.Of(id, 0).size.Load()); got < want-1 || got > want+1 {
						t.Errorf("limit %d has %d entries, want %d; the table grows: %v", id, got, want, m.grows)
					}
				}
			}
		})
	}
}

func TestAGrowingTableEvictsNoLimitForAShorterOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newTieredModel((*Plan).NewGrowingTable)
		for range 4 {
			id := rapid.Uint64Range(minutely, listed).Draw(t, "limit")
			for range rapid.SampledFrom([]int{10, 150, 700}).Draw(t, "entries") {
				for _, victim := range m.grow(id) {
					if kept := m.Of(victim, 0).size.Load(); victim > id || victim == listed && kept < size-1 {
						t.Fatalf("limit %d has evicted an entry of limit %d, which has %d", id, victim, kept)
					}
				}
			}
		}
		if most := size + 2*size/reservePart; len(m.entries) > most { // a reserve that has shrunk stays full until it gets new entries
			t.Fatalf("the table has %d entries, want at most %d", len(m.entries), most)
		}
	})
}

func TestAShardWithoutAVictimPrefersAShorterLimit(t *testing.T) {
	m := newTieredModel((*Plan).NewTieredTable)
	m.grant(monthly, 800)
	m.grant(hourly, 200)
	m.Of(minutely, 0).Add(200) // in other shards
	if s := m.slots(); m.Victim(0, m.Of(minutely, 0), s) >= 0 || m.entries[s.Largest()] != hourly {
		t.Error("the victim is not of the hourly limit")
	}
}

func TestAShorterLimitTakesNoRoomThatALongerOneNeeds(t *testing.T) {
	m := newTieredModel((*Plan).NewTieredTable)
	got := []int{m.grant(hourly, 5000), m.grant(monthly, 5000), m.grant(listed, 5000), m.grant(minutely, 5000), m.grant(foreign, 5000)}
	if part := size / 4 / 2 / 4; !slices.Equal(got, []int{size, size, part, part, size / 3}) {
		t.Errorf("the limits get %v entries", got)
	}
}
