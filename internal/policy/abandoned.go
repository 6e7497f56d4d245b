package policy

import "github.com/sluice-dev/sluice/internal/limit"

// keepAbandonedOf returns the time of inFlight.keepAbandoned, or 0 if it is missing or invalid.
func keepAbandonedOf(l *Limit) limit.Span {
	if l.InFlight == nil || l.InFlight.KeepAbandoned == "" {
		return 0
	}
	d, calendar, err := ParsePer(l.InFlight.KeepAbandoned)
	if err != nil || calendar != 0 || d > 24*limit.Hour {
		return 0
	}
	return d
}

func checkKeepAbandoned(f *faults, field string, l *Limit) {
	switch {
	case l.InFlight.KeepAbandoned == "":
	case keepAbandonedOf(l) <= 0:
		f.add(field, "%q: use a duration of at most 24h, such as 30s", l.InFlight.KeepAbandoned)
	case len(l.Key) == 0 || l.Algorithm == FairShare:
		f.add(field, "one client could keep the slots of all: move it to a limit with a key and without algorithm FairShare")
	case l.InFlight.Slot != "":
		f.add(field, "a call that returns a named slot cannot say that its client has left: remove slot or keepAbandoned")
	}
}
