package queueing

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
)

func TestTheLongestLineYields(t *testing.T) {
	classes := map[rune]fair.Class{'H': {Priority: fair.High}, 'W': {Weight: 3}, 'M': {Minimum: 3}}
	for name, c := range map[string]struct {
		arrivals string // one client for each request; the last request is one too many
		want     rune
	}{
		"a flood yields to a newcomer":         {"aaab", 'a'},
		"a flood pushes out no other client":   {"baaa", 'a'},
		"a high priority protects no flood":    {"HHHb", 'H'},
		"of equal lines, the lower priority":   {"aaHH", 'a'},
		"of equal priorities, the latest line": {"aabb", 'b'},
		"a crowd spares another priority":      {"abcdHHH", 'a'},
		"a weight allows a longer line":        {"aaWWWWW", 'a'},
		"a minimum is spared":                  {"aMMM", 'a'},
		"a minimum protects no flood":          {"aMMMM", 'M'},
		"only minimums wait":                   {"MM", 'M'},
	} {
		lines := NewLines[rune]()
		var last *Place[rune]
		for _, client := range c.arrivals {
			last = &Place[rune]{Value: client}
			lines.Push(limit.Key{Hi: uint64(client)}, classes[client], last)
			lines.Spare(last.Line(), float64(last.Line().Len) <= classes[client].Minimum)
		}
		if got := lines.Yielding(last).Oldest.Value; got != c.want {
			t.Errorf("%s: client %c yields, want %c", name, got, c.want)
		}
	}
}

func TestOnlyLastingLossesBeginAnOverloadPeriod(t *testing.T) {
	for name, c := range map[string]struct {
		losses, successes int // the successes follow each loss
		pause             limit.Span
		want              string // the order of two requests from before the losses, and two from after an overload period
	}{
		"lasting losses":                   {4, 0, limit.Second, "cdba"},
		"too few":                          {3, 0, limit.Second, "abcd"},
		"all at once":                      {50, 0, limit.Millisecond, "abcd"},
		"among many answers":               {20, 8, limit.Second, "abcd"},
		"no overload period renews itself": {22, 0, limit.Second, "cdba"},
	} {
		var client limit.Key
		lines := NewLines[string]()
		push := func(name string, since limit.Span) {
			lines.Push(client, fair.Class{}, &Place[string]{Value: name, Since: limit.Instant(since)})
		}
		push("b", 2)
		push("a", 1)
		for i := range c.losses {
			now := limit.Instant(limit.Span(i) * c.pause)
			lines.NoteLoss(now, client, now)
			for range c.successes {
				lines.NoteSuccess(client, now)
			}
		}
		push("d", overloadTime+5*limit.Second)
		push("c", overloadTime+4*limit.Second)
		got := ""
		for lines.Len() > 0 {
			next := lines.Of(client).Next()
			got += next.Value
			lines.Remove(next)
		}
		if got != c.want {
			t.Errorf("%s: the order is %s, want %s", name, got, c.want)
		}
		lines.Sweep(limit.Instant(limit.Minute))
		if len(lines.overloads) > 0 {
			t.Errorf("%s: the losses are remembered after a minute", name)
		}
	}
}
