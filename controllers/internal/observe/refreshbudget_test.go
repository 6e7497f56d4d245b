package observe

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

func TestABusyPoolGetsTheRefreshesThatOthersLeave(t *testing.T) {
	for _, c := range []struct{ wanted, want []int }{
		{[]int{100, 0, 0, 0}, []int{24, 0, 0, 0}},
		{[]int{100, 1, 1, 2}, []int{20, 1, 1, 2}},
		{[]int{100, 50, 4}, []int{10, 10, 4}},
		{[]int{100}, []int{24}},
	} {
		var b RefreshBudget
		b.take("deleted", fixture.Day.Add(-SampleInterval), 100)
		got := make([]int, len(c.wanted))
		for sample := range 20 {
			for pool, wanted := range c.wanted {
				got[pool] = b.take(fmt.Sprint(pool), fixture.Day.Add(time.Duration(sample)*SampleInterval), wanted)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("pools that want %d get %d, want %d", c.wanted, got, c.want)
		}
	}
}

func TestRefreshesAreBoundedAndNoPoolStarves(t *testing.T) {
	const seconds, longestWait = 300, 60
	type pool struct{ first, period, wanted, lastTurn int }
	rapid.Check(t, func(t *rapid.T) {
		pools := make([]pool, rapid.IntRange(1, 60).Draw(t, "pools"))
		for i := range pools {
			pools[i].first = rapid.IntRange(0, 30).Draw(t, "first sample")
			pools[i].period = rapid.IntRange(5, 6).Draw(t, "period") // a sample waits for the next poll
			pools[i].wanted = rapid.IntRange(0, 100).Draw(t, "wanted")
			pools[i].lastTurn = pools[i].first
		}
		var b RefreshBudget
		var taken []int // the second of each refresh in the last SampleInterval
		for second := range seconds {
			taken = slices.DeleteFunc(taken, func(at int) bool { return time.Duration(second-at)*time.Second >= SampleInterval })
			for i := range pools {
				p := &pools[i]
				if second < p.first || (second-p.first)%p.period != 0 {
					continue
				}
				turns := b.take(fmt.Sprint(i), fixture.Day.Add(time.Duration(second)*time.Second), p.wanted)
				taken = append(taken, slices.Repeat([]int{second}, turns)...)
				if turns > 0 || p.wanted == 0 {
					p.lastTurn = second
				}
				if second-p.lastTurn > longestWait {
					t.Fatalf("pool %d has had no turn from %d s to %d s", i, p.lastTurn, second)
				}
			}
			if len(taken) > maxRefreshes {
				t.Fatalf("%d refreshes in the %s up to %d s", len(taken), SampleInterval, second)
			}
		}
	})
}
