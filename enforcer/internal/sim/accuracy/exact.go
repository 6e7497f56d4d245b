package main

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/accuracy/scenario"
	"github.com/sluice-dev/sluice/internal/policy"
)

// forExact returns the rows for exact sharing. It adds a row with the goals of exact sharing. The
// cases are all others in which each owner runs and is reachable. The other rows keep the goals of
// approximate sharing, which do not affect the exit code.
func forExact(rows []row) []row {
	broken := []string{"crash", "partition", "link"}
	var cases []scenario.Scenario
	for i := range rows {
		for k := range rows[i].measures {
			m := &rows[i].measures[k]
			m.comparison = true
			if !slices.Contains(broken, rows[i].id) {
				cases = append(cases, m.cases...)
			}
		}
	}
	slices.SortStableFunc(cases, func(a, b scenario.Scenario) int { return strings.Compare(a.Name, b.Name) })
	cases = slices.CompactFunc(cases, func(a, b scenario.Scenario) bool { return a.Name == b.Name })
	shifted, usual := split(cases, func(s *scenario.Scenario) bool { return s.Skew > 0 && s.Limit.Algorithm == policy.FixedWindow })
	above := measure{what: "tokens above the limit, at any time", of: (*scenario.Result).Above, goal: atMost(0).within(.001), cases: usual}
	byClock := measure{what: "the same, with windows by an owner's wrong clock", of: (*scenario.Result).Above, cases: shifted}
	pauses, usual := split(cases, func(s *scenario.Scenario) bool { return strings.HasPrefix(s.Load.Name, "on and off") })
	part := measure{what: "admitted, part of what one exact limiter admits", of: (*scenario.Result).Ratio, goal: atLeast(.98), cases: usual}
	// If a client pauses, the bucket refills to the burst minus the leased tokens. So the client
	// gets less than from one exact limiter.
	paused := measure{what: "the same, with a load that is on and off", of: (*scenario.Result).Ratio, goal: atLeast(.98), ceiling: atLeast(.965), cases: pauses}
	return append(rows, row{"above", "exact sharing, all cases except those of crash, partition and link", []measure{above, byClock, part, paused}})
}

// split divides cases into those for which apart returns true, and the others.
func split(cases []scenario.Scenario, apart func(*scenario.Scenario) bool) (these, others []scenario.Scenario) {
	for _, s := range cases {
		if apart(&s) {
			these = append(these, s)
		} else {
			others = append(others, s)
		}
	}
	return these, others
}
