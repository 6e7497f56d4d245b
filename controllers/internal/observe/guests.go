package observe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// guestsOf returns the guests that enforcers report, ordered by name. A guest that changed its host is
// reported twice for a few seconds.
func guestsOf(states map[string]*report.State) []Enforcer {
	latest := map[string]report.Guest{}
	for _, s := range states {
		for _, g := range s.Guests {
			if g.LastHeard.After(latest[g.Node].LastHeard) {
				latest[g.Node] = g
			}
		}
	}
	var all []Enforcer
	for _, g := range latest {
		all = append(all, Enforcer{Name: g.Node, Namespace: g.Namespace, Version: g.Version, maxVersion: g.MaxVersion, Digest: g.Document, Rejected: g.Refused, Keys: strings.Join(g.GossipKeys, " ")})
	}
	slices.SortFunc(all, func(a, b Enforcer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
