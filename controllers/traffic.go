package controllers

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/enforcer/report"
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

// unsuppliedOf describes the values that front ends could not supply, and the keys that the traffic contradicts, for each policy.
// The texts are sorted and distinct.
func unsuppliedOf(states map[string]*report.State) (values, keys map[types.NamespacedName][]string) {
	values, keys = map[types.NamespacedName][]string{}, map[types.NamespacedName][]string{}
	for _, s := range states {
		for _, u := range s.Unsupplied {
			name, all := types.NamespacedName{Namespace: u.Namespace, Name: u.Policy}, values
			if u.IsAboutKey() {
				all = keys
			}
			if i, found := slices.BinarySearch(all[name], u.Message); !found {
				all[name] = slices.Insert(all[name], i, u.Message)
			}
		}
	}
	return values, keys
}
