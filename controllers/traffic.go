package controllers

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// traffic has the targets for which a request has arrived at any enforcer of a pool. It is immutable.
type traffic map[report.Traffic]bool

func trafficOf(states map[string]*report.State) traffic {
	all := traffic{}
	for _, s := range states {
		for _, t := range s.Traffic {
			all[t] = true
		}
	}
	return all
}

// namespacesBeyond returns the namespaces of the targets that an earlier observation lacks.
func (t traffic) namespacesBeyond(earlier traffic) map[string]bool {
	namespaces := map[string]bool{}
	for target := range t {
		if !earlier[target] {
			namespaces[target.Namespace] = true
		}
	}
	return namespaces
}

// callProblems describes what is wrong with the recent calls of a policy. The texts are sorted and distinct.
type callProblems struct {
	unsupplied []string // values that its limits read and front ends lack
	mismatched []string // keys that the traffic contradicts
	impatient  []string // limits whose callers cannot wait
	slotless   []string // limits whose callers take no slots
}

func (p callProblems) equal(other callProblems) bool {
	return slices.Equal(p.unsupplied, other.unsupplied) && slices.Equal(p.mismatched, other.mismatched) &&
		slices.Equal(p.impatient, other.impatient) && slices.Equal(p.slotless, other.slotless)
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
			texts := &p.unsupplied
			switch {
			case u.IsAboutKey(), u.Value == report.FailedRate, u.Value == report.FailedCost, u.Value == report.UnreadableContent:
				texts = &p.mismatched
			case u.Value == report.MaxWait:
				texts = &p.impatient
			case u.Value == report.Slot:
				texts = &p.slotless
			}
			if i, found := slices.BinarySearch(*texts, u.Message); !found {
				*texts = slices.Insert(*texts, i, u.Message)
			}
			all[name] = p
		}
	}
	return all
}
