package robustness

import "time"

// abandonedTime is the inFlight.keepAbandoned of a limit with KeepsAbandoned.
const abandonedTime = 3 * time.Second

// abandoner leaves each request before its response, while the work goes on.
var abandoner = behaviour{every: 70 * time.Millisecond, parallel: 2, keeps: 300 * time.Millisecond, quits: aborts}

// addAbandoning gives the field to every fourth seed.
func addAbandoning(s *Script) {
	for i := range s.Limits {
		s.Limits[i].KeepsAbandoned = s.Seed%4 == 3 && s.Limits[i].Kind == Slots
	}
}

// earliestReturn returns the time before which a settlement must not free its slot.
func (l Limit) earliestReturn(settle *Call) time.Duration {
	if l.KeepsAbandoned && settle.Aborted {
		return max(settle.From, settle.releases.From+abandonedTime)
	}
	return settle.From
}

// latestReturn returns the time by which a settlement must have freed its slot. A new owner does not know when the slot was
// granted, and may count from the settlement.
func (a *account) latestReturn(settle *Call) time.Duration {
	switch {
	case !a.KeepsAbandoned || !settle.Aborted:
		return settle.To
	case a.anyEvent(Interval{settle.releases.From, settle.To}, (*Event).movesOwners):
		return settle.To + abandonedTime
	}
	return max(settle.To, settle.releases.To+abandonedTime)
}
