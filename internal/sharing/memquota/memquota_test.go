package memquota

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
)

const size = 1200

// model is a table with one part. The limit with the ID 23 is the third of namespace 2.
type model struct {
	*Table
	plan    Plan
	entries []uint64 // their limits
	random  *rand.Rand
}

func newModel(ids ...uint64) *model {
	m := &model{random: rand.New(rand.NewPCG(1, 2))}
	m.Table = m.plan.NewTable()
	m.setLimits(ids...)
	return m
}

func (m *model) setLimits(ids ...uint64) {
	claims := map[uint64]Claim{}
	for _, id := range ids {
		claims[id] = Claim{Namespace: fmt.Sprint(id / 10)}
	}
	m.plan.SetLimits(claims)
}

func (m *model) slots() *Slots {
	return &Slots{
		Len: len(m.entries), Key: limit.Key{Hi: m.random.Uint64(), Lo: m.random.Uint64()}, Sample: 8,
		Limit: func(i int) *Limit { return m.Of(m.entries[i], 0) }, Worth: func(int) float64 { return 0 },
	}
}

// insert adds an entry that may be evicted. It returns the limit of its victim, or 0.
func (m *model) insert(id uint64) (victim uint64) {
	if len(m.entries) < size {
		m.entries = append(m.entries, id)
	} else {
		i := m.Victim(0, m.Of(id, 0), m.slots())
		victim = m.entries[i]
		m.entries[i] = id
		m.Of(victim, 0).Add(-1)
	}
	m.Of(id, 0).Add(1)
	return victim
}

// grant adds entries that must stay, and returns how many were admitted.
func (m *model) grant(id uint64, n int) (granted int) {
	for ; granted < n && m.Admits(0, m.Of(id, 0), len(m.entries), size); granted++ {
		m.entries = append(m.entries, id)
		m.Of(id, 0).Add(1)
	}
	return granted
}

func (m *model) count(is func(id uint64) bool) (n int) {
	for _, id := range m.entries {
		if is(id) {
			n++
		}
	}
	return n
}

type step struct {
	limit uint64 // 0 deletes namespace 1
	count int
}

func TestWhoGivesUpEntries(t *testing.T) {
	for name, tc := range map[string]struct {
		steps []step
		want  map[uint64]int
	}{
		"one limit may use all":                  {[]step{{11, 5000}}, map[uint64]int{11: 1200}},
		"a flood replaces its own entries":       {[]step{{11, 500}, {21, 5000}}, map[uint64]int{11: 500, 21: 700}},
		"others grow at the cost of a flood":     {[]step{{21, 5000}, {11, 300}, {31, 100}}, map[uint64]int{11: 300, 21: 800, 31: 100}},
		"so do other limits of its namespace":    {[]step{{11, 300}, {21, 5000}, {22, 200}}, map[uint64]int{11: 300, 21: 700, 22: 200}},
		"borrowed room is taken back":            {[]step{{11, 1000}, {21, 5000}}, map[uint64]int{11: 600, 21: 600}},
		"more limits give a namespace no more":   {[]step{{11, 500}, {21, 5000}, {22, 5000}}, map[uint64]int{11: 500, 21: 350, 22: 350}},
		"entries of deleted limits go first":     {[]step{{21, 900}, {11, 300}, {0, 0}, {21, 300}}, map[uint64]int{21: 1200}},
		"a deleted limit replaces only the like": {[]step{{11, 900}, {21, 300}, {0, 0}, {12, 900}}, map[uint64]int{21: 300}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(11, 12, 21, 22, 31)
			for _, s := range tc.steps {
				if s.limit == 0 {
					m.setLimits(21, 22, 31)
				}
				for range s.count {
					m.insert(s.limit)
				}
			}
			for id, want := range tc.want {
				// The search for deleted entries ends when few are left.
				if got := m.count(func(of uint64) bool { return of == id }); got > want || got < want-size/deletedPart {
					t.Errorf("limit %d has %d entries, want %d", id, got, want)
				}
			}
		})
	}
}

var someLimits = []uint64{11, 12, 13, 21, 22, 31, 41}

func TestNothingIsEvictedBelowAnEqualPart(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(someLimits...)
		for range 6 {
			id := rapid.SampledFrom(someLimits).Draw(t, "limit")
			for range rapid.SampledFrom([]int{10, 150, 700}).Draw(t, "entries") {
				victim := m.insert(id)
				if victim == 0 || victim == id {
					continue
				}
				inNamespace := 1 + m.count(func(of uint64) bool { return of/10 == victim/10 })
				inLimit := int(1 + m.Of(victim, 0).size.Load())
				if inNamespace < size/4 || inLimit < size/4/3 {
					t.Fatalf("limit %d has evicted an entry of limit %d, which had %d of the %d in its namespace", id, victim, inLimit, inNamespace)
				}
			}
		}
	})
}

func TestANamespaceLeavesRoomForOthers(t *testing.T) {
	m := newModel(11, 12, 21, 31)
	got := []int{m.grant(11, 5000), m.grant(12, 5000), m.grant(21, 5000), m.grant(31, 5000), m.grant(11, 1)}
	if want := []int{size, size / 4 / 3 / 2, size / 3, 134, 0}; !slices.Equal(got, want) {
		t.Errorf("the limits get %v entries, want %v", got, want)
	}
	m.setLimits(21, 31)
	if got := m.grant(21, 500); got != 500 {
		t.Errorf("after the deletion of the largest namespace, another gets %d of 500 entries", got)
	}
	if m.grant(11, 1) != 0 || m.Deleted(0, m.slots()) < 0 {
		t.Error("a deleted limit gets room, or none of its entries is found")
	}
}

func TestEachLimitGetsItsPartAndTheTableIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(someLimits...)
		for _, id := range rapid.Permutation(someLimits).Draw(t, "order") {
			wanted := rapid.IntRange(size/4/4/3, 2*size).Draw(t, "entries")
			if got := m.grant(id, wanted); got < size/4/4/3 {
				t.Fatalf("limit %d gets %d entries", id, got)
			}
		}
		if len(m.entries) > size*7/4 {
			t.Fatalf("the table has %d entries", len(m.entries))
		}
	})
}

func TestLimitsOfCallersShareOnePart(t *testing.T) {
	m := newModel(11)
	if l := m.Of(5, CallerFlag); l != m.Of(6, CallerFlag|1) || l != m.Of(0, 0) || l.Deleted() {
		t.Error("limits without a namespace have several parts, or count as deleted")
	}
}

func TestShortagesAddUpOverTables(t *testing.T) {
	m := newModel(11, 21)
	m.Of(11, 0).NoteLost(7)
	m.Of(21, 0).Add(1)
	other := m.plan.NewTable()
	other.Of(11, 3).NoteLost(5)
	other.Of(11, 0).NoteRefused(6)
	if got := m.plan.Shortages(); len(got) != 1 || got[11] != (Shortage{Lost: 2, Refused: 1, Last: 7}) {
		t.Errorf("the shortages are %v", got)
	}
}
