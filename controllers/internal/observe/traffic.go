package observe

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// Traffic has the targets of one namespace for which a request has arrived at any enforcer of a pool. It is immutable.
type Traffic map[report.Traffic]bool

// TrafficOf returns the traffic by namespace. It shares the unchanged maps of the last result, which makes them quick to compare.
func trafficOf(states map[string]*report.State, last map[string]Traffic) map[string]Traffic {
	all := map[string]Traffic{}
	for _, s := range states {
		for _, t := range s.Traffic {
			if all[t.Namespace] == nil {
				all[t.Namespace] = Traffic{}
			}
			all[t.Namespace][t] = true
		}
	}
	for namespace, targets := range all {
		if maps.Equal(targets, last[namespace]) {
			all[namespace] = last[namespace]
		}
	}
	return all
}

// callProblems describes what is wrong with the recent calls of a policy. The texts are sorted and distinct.
type callProblems struct {
	Unsupplied []string // values that its limits read and front ends lack
	Mismatched []string // keys that the traffic contradicts
	Impatient  []string // limits whose callers cannot wait
	Slotless   []string // limits whose callers take no slots
}

// callProblemsOf returns the problems of each policy that has any.
func callProblemsOf(states map[string]*report.State) map[types.NamespacedName]callProblems {
	var slotsTaken []string // callers that take slots may reach other enforcers than those that only check
	for _, s := range states {
		slotsTaken = append(slotsTaken, s.SlotsTaken...)
	}
	all := map[types.NamespacedName]callProblems{}
	for _, s := range states {
		for _, u := range s.Unsupplied {
			if u.IsRefutedBy(slotsTaken) {
				continue
			}
			name := types.NamespacedName{Namespace: u.Namespace, Name: u.Policy}
			p := all[name]
			texts := &p.Unsupplied
			switch {
			case u.IsAboutKey(), u.Value == report.FailedRate, u.Value == report.FailedCost, u.Value == report.UnreadableContent:
				texts = &p.Mismatched
			case u.Value == report.MaxWait:
				texts = &p.Impatient
			case u.Value == report.Slot:
				texts = &p.Slotless
			}
			if i, found := slices.BinarySearch(*texts, u.Message); !found {
				*texts = slices.Insert(*texts, i, u.Message)
			}
			all[name] = p
		}
	}
	return all
}
