package queueing

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/fair"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

func TestTheLongestLineYields(t *testing.T) {
	priorities := map[rune]fair.Priority{'a': fair.Normal, 'b': fair.Normal, 'H': fair.High}
	for name, c := range map[string]struct {
		arrivals string // one client for each request; the last request is one too many
		want     rune
	}{
		"a flood yields to a newcomer":         {"aaab", 'a'},
		"a flood pushes out no other client":   {"baaa", 'a'},
		"a high priority protects no flood":    {"HHHb", 'H'},
		"of equal lines, the lower priority":   {"aaHH", 'a'},
		"of equal priorities, the latest line": {"aabb", 'b'},
	} {
		lines := NewLines[rune]()
		var last *Place[rune]
		for _, client := range c.arrivals {
			last = &Place[rune]{Value: client}
			lines.Push(limit.Key{Hi: uint64(client)}, priorities[client], last)
		}
		if got := lines.Yielding(last).Oldest.Value; got != c.want {
			t.Errorf("%s: client %c yields, want %c", name, got, c.want)
		}
	}
}
