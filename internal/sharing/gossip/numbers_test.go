package gossip_test

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// Each visits the numbers in ascending order, even if its callback adds numbers.
func TestNumbers(t *testing.T) {
	numbers := rapid.Int32Range(1, 1000)
	rapid.Check(t, func(t *rapid.T) {
		var s gossip.Numbers
		has := map[int32]bool{}
		for range rapid.IntRange(1, 10).Draw(t, "rounds") {
			for _, number := range rapid.SliceOf(numbers).Draw(t, "added") {
				s.Add(number)
				has[number] = true
			}
			want := slices.Sorted(maps.Keys(has))
			var got []int32
			s.Each(func(number int32) bool {
				got = append(got, number)
				s.Add(number) // has no effect, since the result of the callback counts
				if !rapid.Bool().Draw(t, "keep") {
					delete(has, number)
				}
				return has[number]
			})
			if !slices.Equal(got, want) {
				t.Fatalf("Each visited %v, want %v", got, want)
			}
		}
	})
}
