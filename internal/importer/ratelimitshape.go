package importer

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/ratelimit"
)

// shape is the sequence of keys that leads to a node.
type shape struct {
	keys   []string
	counts map[string]int    // of each key
	longer map[string]*shape // by the next key

	// The results of shapeOf.
	compared   bool
	conditions []v1alpha1.Expression // exclude the shapes with further keys
	reordered  string                // the keys of another shape that differs only in their order, or ""
}

// extend returns the shape with one more key.
func (s *selector) extend(from *shape, key string) *shape {
	if known := from.longer[key]; known != nil {
		return known
	}
	next := &shape{keys: append(slices.Clip(from.keys), key), counts: map[string]int{}, longer: map[string]*shape{}}
	for _, k := range next.keys {
		if next.counts[k]++; next.counts[k] == 1 {
			s.withKey[k] = append(s.withKey[k], next)
		}
	}
	from.longer[key] = next
	return next
}

// shapeOf returns the shape of a rule, compared with all others of the domain. An expression can ask for
// an entry by name, but cannot count the entries. So the conditions name one further key of each longer shape.
func (s *selector) shapeOf(rule *ratelimit.Rule) *shape {
	own := s.shapes[rule.Path[len(rule.Path)-1]]
	if own.compared {
		return own
	}
	own.compared = true
	excluded := map[string]bool{}
	rarest := slices.MinFunc(own.keys, func(a, b string) int { return len(s.withKey[a]) - len(s.withKey[b]) })
	for _, other := range s.withKey[rarest] {
		if other == own || len(excluded) > maxConditions || slices.ContainsFunc(own.keys, func(k string) bool { return other.counts[k] < own.counts[k] }) {
			continue
		}
		further := slices.DeleteFunc(slices.Clone(other.keys), func(k string) bool { return other.counts[k] == own.counts[k] })
		switch {
		case len(further) == 0:
			own.reordered = fmt.Sprint(other.keys)
		case !slices.ContainsFunc(further, func(k string) bool { return excluded[k] }):
			excluded[further[0]] = true
			if own.counts[further[0]] == 0 {
				own.conditions = append(own.conditions, expression("!(%s in descriptor)", quote(further[0])))
			}
		}
	}
	for i, k := range own.keys {
		if slices.Index(own.keys, k) == i && (excluded[k] || own.counts[k] > 1) {
			own.conditions = append(own.conditions, expression("size(descriptor.values(%s)) == %d", quote(k), own.counts[k]))
		}
	}
	return own
}
