package policy

// Sharing is how the enforcers of a pool count a limit together.
type Sharing uint8

const (
	// Gossip is approximate sharing: each enforcer decides by its estimate of a counter, and
	// reports its usage.
	Gossip Sharing = iota

	// Exact is exact sharing: the owner of a counter grants tokens to the other enforcers.
	Exact

	// Local means that each enforcer counts for itself.
	Local
)

// String returns the value as in a policy.
func (s Sharing) String() string {
	switch s {
	case Gossip:
		return "Gossip"
	case Exact:
		return "Exact"
	case Local:
		return "Local"
	}
	return ""
}

// OnUnreachable is what an enforcer does while it cannot reach the owner of a counter, with
// sharing Exact or a limit on requests in flight.
type OnUnreachable uint8

const (
	// LocalShare admits 1/N of the rate in a pool of N enforcers, or 1/N of the slots but at least one.
	LocalShare OnUnreachable = iota

	// Deny admits only tokens that the owner has handed out before, and grants no slots.
	Deny

	// Admit admits all requests.
	Admit
)

// String returns the value as in a policy.
func (u OnUnreachable) String() string {
	switch u {
	case LocalShare:
		return "LocalShare"
	case Deny:
		return "Deny"
	case Admit:
		return "Admit"
	}
	return ""
}

// checkSharing reports errors in the fields of a limit about sharing.
func checkSharing(f *faults, field string, l *Limit) {
	sharing, known := sharingOf(l.Sharing)
	_, reacts := onUnreachableOf(l.OnUnreachable)
	switch {
	case !known:
		f.add(field+".sharing", "%q: leave it out, or use Gossip, Exact or Local", l.Sharing)
	case !reacts:
		f.add(field+".onUnreachable", "%q: use LocalShare, Deny or Admit", l.OnUnreachable)
	case l.OnUnreachable != "" && sharing != Exact && l.InFlight == nil && !l.sharesRateWithWait():
		f.add(field+".onUnreachable", "onUnreachable belongs to sharing Exact, to inFlight, and to FairShare with wait: set sharing: Exact, or remove onUnreachable")
	case l.FirstBurst != "" && sharing != Gossip:
		f.add(field+".firstBurst", "firstBurst belongs to sharing Gossip: remove firstBurst or sharing")
	case l.FirstBurst != "" && l.FirstBurst != Full && l.FirstBurst != Share:
		f.add(field+".firstBurst", "%q: use Full or Share", l.FirstBurst)
	}
}

// sharingOf parses Limit.Sharing.
func sharingOf(text string) (Sharing, bool) {
	for s := Gossip; s <= Local; s++ {
		if text == s.String() {
			return s, true
		}
	}
	return Gossip, text == ""
}

// onUnreachableOf parses Limit.OnUnreachable.
func onUnreachableOf(text string) (OnUnreachable, bool) {
	for u := LocalShare; u <= Admit; u++ {
		if text == u.String() {
			return u, true
		}
	}
	return LocalShare, text == ""
}
