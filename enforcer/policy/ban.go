package policy

import "github.com/sluice-dev/sluice/enforcer/limit"

// minBan is the shortest ban.
const minBan = limit.Second

// banOf returns the length of a limit's ban, or 0 if it has no valid one.
func banOf(l *Limit) limit.Span {
	if l.Ban == "" {
		return 0
	}
	length, calendar, err := ParsePer(l.Ban)
	if err != nil || calendar != 0 || length < minBan {
		return 0
	}
	return length
}

// checkBan reports errors in the ban of a limit.
func checkBan(f *faults, field string, l *Limit) {
	field += ".ban"
	switch {
	case l.Ban == "":
	case banOf(l) == 0:
		f.add(field, "%q: use a duration from 1s to 8784h, such as 10m", l.Ban)
	case l.InFlight != nil || l.Algorithm == FairShare:
		f.add(field, "a ban follows when a client has used up its own rate: remove ban from a limit with inFlight or algorithm FairShare")
	case l.Sharing == Local.String():
		f.add(field, "a ban applies at all enforcers, so it needs their shared count: set sharing: Exact or Gossip")
	}
}
