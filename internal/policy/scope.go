package policy

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Values of Limit.Scope and Limit.KeyVisibility.
const (
	ScopePool   = "Pool"
	ScopeGlobal = "Global"

	KeyHash  = "Hash"
	KeyPlain = "Plain"
)

// GlobalLimits returns the names of the policy's limits with scope Global.
func (p *Policy) GlobalLimits() (names []string) {
	for i := range p.Limits {
		if l := &p.Limits[i]; l.Scope == ScopeGlobal {
			names = append(names, l.Name)
		}
	}
	return names
}

// checkScope reports errors in the scope of a limit, apart from those in its rates.
func checkScope(f *faults, field string, l *Limit) {
	field += ".scope"
	switch {
	case l.Scope == "" || l.Scope == ScopePool:
	case l.Scope != ScopeGlobal:
		f.add(field, "%q: use Pool or Global", l.Scope)
	case l.InFlight != nil:
		f.add(field, "pools do not share the slots of inFlight: remove scope, and give each pool its part of inFlight.requests")
	case l.Algorithm == FairShare:
		f.add(field, "algorithm FairShare divides the capacity of one pool: remove scope, and give each pool its part of the capacity")
	case l.Sharing == Local.String():
		f.add(field, "with sharing Local each enforcer counts for itself: remove sharing or scope")
	}
}

// checkGlobalRate reports a rate that is too short for a Global limit. Pools receive each other's usage after about
// a second, in which each of them could admit much of such a rate.
func checkGlobalRate(f *faults, field string, l *Limit, params *decide.Params) {
	if l.Scope != ScopeGlobal || l.Algorithm == FairShare || *params == (decide.Params{}) || params.Period() > limit.Minute {
		return
	}
	f.add(field, "this rate refills in %v, but scope Global needs more than a minute, because pools sync only about once a second: "+
		"use a longer rate.per or a larger burst, or remove scope", params.Period().Duration())
}

// checkKeyVisibility reports an unknown value.
func checkKeyVisibility(f *faults, field string, l *Limit) {
	if v := l.KeyVisibility; v != "" && v != KeyHash && v != KeyPlain {
		f.add(field+".keyVisibility", "%q: use Hash or Plain", v)
	}
}
