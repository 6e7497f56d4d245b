package state

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// maxListed bounds the unsupplied values in a state, and each list of a guest.
const maxListed = 256

// addObserved adds what this enforcer and its guests have seen of targets, missing values and slots, and removes it from the guests.
func (e *Reporter) addObserved(s *report.State) {
	s.Traffic = e.Observer.Traffic()
	s.Unsupplied = e.Observer.Unsupplied()
	s.SlotsTaken = e.Observer.SlotsTaken()
	for i := range s.Guests {
		g := &s.Guests[i]
		s.Traffic = append(s.Traffic, g.Traffic...)
		s.Unsupplied = append(s.Unsupplied, g.Unsupplied...)
		s.SlotsTaken = append(s.SlotsTaken, g.SlotsTaken...)
		g.Traffic = nil
		g.Unsupplied = nil
		g.SlotsTaken = nil
		g.Unmatched = nil
	}
	slices.Sort(s.SlotsTaken)
	s.SlotsTaken = slices.Compact(s.SlotsTaken)
	s.Unsupplied = slices.DeleteFunc(s.Unsupplied, func(u report.Unsupplied) bool { return u.IsRefutedBy(s.SlotsTaken) })
	slices.SortFunc(s.Traffic, func(a, b report.Traffic) int {
		return slices.Compare([]string{a.Namespace, a.Name, a.Kind, a.Rule, a.Gateway}, []string{b.Namespace, b.Name, b.Kind, b.Rule, b.Gateway})
	})
	s.Traffic = slices.Compact(s.Traffic)
	s.Unsupplied = firstOfEachNamespace(s.Unsupplied)
}

// matches is Observer.Matches with the traffic of some guests.
func (e *Reporter) matches(guests []report.Guest) map[uint64]bool {
	all := e.Observer.Matches()
	for i := range guests {
		for _, id := range guests[i].Unmatched {
			if _, known := all[id]; !known {
				all[id] = false
			}
		}
	}
	return all
}

// unmatched returns report.Guest.Unmatched.
func (e *Reporter) unmatched() (ids []uint64) {
	for id, matched := range e.Observer.Matches() {
		if !matched {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), maxListed)]
}

// firstOfEachNamespace sorts a list, and shortens it to maxListed. Namespaces with the most entries lose theirs first.
func firstOfEachNamespace(all []report.Unsupplied) []report.Unsupplied {
	order := func(a, b report.Unsupplied) int {
		return slices.Compare([]string{a.Namespace, a.Policy, a.Value, a.Frontend, a.Limit}, []string{b.Namespace, b.Policy, b.Value, b.Frontend, b.Limit})
	}
	slices.SortFunc(all, order)
	all = slices.Compact(all)
	if len(all) <= maxListed {
		return all
	}
	counts := map[string]int{}
	rank := map[report.Unsupplied]int{}
	for _, u := range all {
		rank[u] = counts[u.Namespace]
		counts[u.Namespace]++
	}
	slices.SortStableFunc(all, func(a, b report.Unsupplied) int { return cmp.Compare(rank[a], rank[b]) })
	return slices.SortedFunc(slices.Values(all[:maxListed]), order)
}

// someOf returns at most maxListed random entries of a list. So a guest reports each of them in time.
func someOf[T any](all []T) []T {
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(len(all), maxListed)]
}
