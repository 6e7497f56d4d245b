package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// A request charges each counter once. Envoy describes one request by several descriptors,
// such as (users, post) and (users), and all of them may match one limit with the same key.

// firsts finds the first match of each counter. Its zero value is ready to use.
type firsts struct {
	byKey   map[limit.Key]int // used for more than maxCompared matches
	indexed int               // number of matches in byKey
}

// maxCompared is the highest number of matches for which a search is faster than a map.
const maxCompared = 32

// firstOf returns the position of the first match with the same key as match i, which may be i. For
// each request, call reset first, and then firstOf in ascending order.
func (s *decision) firstOf(i int) int { return s.firsts.of(s.matched, i) }

func (f *firsts) of(matched []match.Charge, i int) int {
	key := matched[i].Key
	if len(matched) <= maxCompared {
		first := 0
		for matched[first].Key != key {
			first++
		}
		return first
	}
	if f.indexed == 0 {
		clear(f.byKey)
		if f.byKey == nil {
			f.byKey = map[limit.Key]int{}
		}
	}
	first := i
	for ; f.indexed <= i; f.indexed++ {
		k := matched[f.indexed].Key
		found := false
		first, found = f.byKey[k]
		if !found {
			first, f.byKey[k] = f.indexed, f.indexed
		}
	}
	return first
}

// join merges the cost of m into s.matched[first], an earlier match with the same counter, so that the counter is charged only
// once.
func (s *decision) join(first int, m *match.Charge) {
	f := &s.matched[first]
	f.Cost = jointCost(f.Cost, m.Cost)
	m.Cost = 0
}

// jointCost returns the cost of two descriptors that have the same counter: the higher one. Of
// two refunds it is the larger refund, which reverses an earlier charge of the same descriptors.
// A cost takes precedence over a refund, and a refund over a cost of 0.
func jointCost(a, b limit.Amount) limit.Amount {
	if a > 0 || b > 0 {
		return max(a, b)
	}
	return min(a, b)
}
