package changes

import (
	"fmt"
	"slices"
)

// findSuccessors returns the new version of each old limit that has one. Only the ID decides whether counts continue. The other
// criteria guess what the author meant, so that the advice fits.
func findSuccessors(before, after []*limit) map[*limit]*limit {
	successors := map[*limit]*limit{}
	taken := map[*limit]bool{}
	for _, criterion := range []func(*limit) []any{ // the most certain first
		func(l *limit) []any { return []any{l.compiled.ID, l.pool} },
		func(l *limit) []any { return []any{l.compiled.ID} },
		func(l *limit) []any { return []any{l.origin()} },
		func(l *limit) []any { return []any{l.String()} },
		func(l *limit) []any { return []any{l.policy.String(), l.Key, l.When, l.Rate} },
		func(l *limit) []any {
			return []any{l.policy.Namespace, l.Name, l.Key, l.When, l.Rate, l.policy.Targets}
		},
		func(l *limit) []any { return []any{l.policy.Name, l.Name, l.Key} },
		func(l *limit) []any { return []any{l.policy.Namespace, l.Key, l.When, l.Rate, l.policy.Targets} },
		func(l *limit) []any { return []any{l.policy.String(), l.Key, l.Rate.Per} },
		func(l *limit) []any { return []any{l.policy.Namespace, l.Name, l.Key} },
	} {
		candidates := map[string][]*limit{}
		for _, l := range after {
			text := fmt.Sprintf("%#v", criterion(l))
			candidates[text] = append(candidates[text], l)
		}
		for _, l := range before {
			alike := candidates[fmt.Sprintf("%#v", criterion(l))]
			free := slices.IndexFunc(alike, func(c *limit) bool { return !taken[c] })
			if successors[l] == nil && free >= 0 {
				successors[l] = alike[free]
				taken[alike[free]] = true
			}
		}
	}
	return successors
}
