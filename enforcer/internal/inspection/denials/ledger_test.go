package denials

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/format/denial"
)

func (l *ledger) deny(namespace, limit string, client uint64) {
	one := denial.Sum{Name: denial.Name{Namespace: namespace, Policy: "p", Limit: limit}, Reason: denial.UsedUp, Count: 1, Key: fmt.Sprint(client)}
	l.add(entry{client: client}, &one, func() *denial.Sum { return &one })
}

// covers reports whether the omitted denials of a group may be those of a limit.
func covers(group, limit denial.Name) bool {
	return group == limit || group == denial.Name{} || group == denial.Name{Namespace: limit.Namespace}
}

func TestALedgerIsBoundedAndSaysWhatItOmits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type client struct {
			denial.Name
			key string
		}
		l := newLedger(rapid.IntRange(minLines, 40).Draw(t, "lines"))
		denied := map[client]int64{}
		total := int64(0)
		for _, n := range rapid.SliceOfN(rapid.Uint64Range(0, 999), 0, 300).Draw(t, "denials") {
			namespace, limit := fmt.Sprint(n%5), fmt.Sprint(n/5%7)
			l.deny(namespace, limit, n/35)
			denied[client{denial.Name{Namespace: namespace, Policy: "p", Limit: limit}, fmt.Sprint(n / 35)}]++
			total++
		}
		sums := l.all()
		if counted := l.root.walk(func(*denial.Sum) {}); len(sums) > l.maxLines || counted != l.lines {
			t.Fatalf("%d sums in %d lines, counted as %d; at most %d", len(sums), counted, l.lines, l.maxLines)
		}
		for _, s := range sums {
			total -= s.Count
			if s.Reason != denial.Omitted {
				denied[client{s.Name, s.Key}] -= s.Count
			}
		}
		for c, missing := range denied {
			explained := missing == 0
			for _, s := range sums {
				explained = explained || missing > 0 && s.Reason == denial.Omitted && covers(s.Name, c.Name)
			}
			if !explained || total != 0 {
				t.Fatalf("%v lacks %d denials, and all clients %d: %+v", c, missing, total, sums)
			}
		}
	})
}

func TestAFloodDoesNotDisplaceTheClientOfAnotherLimit(t *testing.T) {
	for name, flooded := range map[string]func(client uint64) (namespace, limit string){
		"one limit":                        func(uint64) (string, string) { return "shop", "flooded" },
		"300 limits":                       func(n uint64) (string, string) { return "shop", fmt.Sprint(n % 300) },
		"5000 limits of another namespace": func(n uint64) (string, string) { return "blog", fmt.Sprint(n % 5000) },
		"200 namespaces":                   func(n uint64) (string, string) { return fmt.Sprint(n % 200), "flooded" },
	} {
		l := newLedger(1000)
		for n := range uint64(100_000) {
			namespace, limit := flooded(n)
			l.deny(namespace, limit, n)
			if n%30_000 == 29_999 {
				l.deny("shop", "quiet", 7)
			}
		}
		found := int64(0)
		for _, s := range l.all() {
			if s.Limit == "quiet" && s.Reason == denial.UsedUp {
				found += s.Count
			}
		}
		if found != 3 {
			t.Errorf("a flood of %s: the ledger has %d of the client's 3 denials", name, found)
		}
	}
}
