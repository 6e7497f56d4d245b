package v1alpha1

import "cmp"

// LimitDefaults are the values for fields that the limits of a pool leave out. If
// a policy becomes invalid, its last valid version stays in force with the
// defaults of that time.
//
// +kubebuilder:validation:MinProperties=1
type LimitDefaults struct {
	// Mode of limits without a mode. The default is Enforce. Use Shadow for a
	// pool on trial.
	//
	// +optional
	Mode Mode `json:"mode,omitempty"`

	// Sharing of limits without sharing and firstBurst. Usually leave it out:
	// with Gossip, limits no longer ask the key's owner.
	// Local does not apply to limits with scope Global. No value applies to limits
	// with credits.
	//
	// +optional
	Sharing Sharing `json:"sharing,omitempty"`

	// OnUnreachable of limits with sharing Exact, or with FairShare and wait, that
	// have no onUnreachable. The default is LocalShare. It does not apply to limits
	// with inFlight.
	//
	// +optional
	OnUnreachable OnUnreachable `json:"onUnreachable,omitempty"`

	// FirstBurst of limits without firstBurst, unless their sharing is Exact or
	// Local. The default is Full. With Share, limits no longer ask the key's owner.
	//
	// +optional
	FirstBurst FirstBurst `json:"firstBurst,omitempty"`
}

// ModeOf returns the mode of a limit: its own or the default. D may be nil.
func (d *LimitDefaults) ModeOf(l *Limit) Mode {
	if d == nil {
		d = &LimitDefaults{}
	}
	return cmp.Or(l.Mode, d.Mode, ModeEnforce)
}

// SharingOf returns the sharing of a limit: its own or the default. A limit with
// firstBurst uses Gossip, the only sharing with that field. So does a Global limit
// if the default is Local. A limit with credits uses Exact whatever the default is,
// because they are money. D may be nil.
func (d *LimitDefaults) SharingOf(l *Limit) Sharing {
	if l.Credits != nil {
		return cmp.Or(l.Sharing, SharingExact)
	}
	if d == nil || l.FirstBurst != "" || l.Algorithm == AlgorithmFairShare || l.Scope == ScopeGlobal && d.Sharing == SharingLocal {
		d = &LimitDefaults{}
	}
	return cmp.Or(l.Sharing, d.Sharing, SharingGossip)
}

// OnUnreachableOf returns the onUnreachable of a limit: its own or the default.
// It is empty unless the limit has sharing Exact, or FairShare and wait. A limit with inFlight has only
// its own value. D may be nil.
func (d *LimitDefaults) OnUnreachableOf(l *Limit) OnUnreachable {
	if l.InFlight != nil {
		return l.OnUnreachable
	}
	if d == nil {
		d = &LimitDefaults{}
	}
	isExact := d.SharingOf(l) == SharingExact || l.Algorithm == AlgorithmFairShare && l.Wait != nil
	if l.OnUnreachable == "" && !isExact {
		return ""
	}
	return cmp.Or(l.OnUnreachable, d.OnUnreachable, OnUnreachableLocalShare)
}

// FirstBurstOf returns the firstBurst of a limit: its own or the default. It is
// empty if the limit's sharing is not Gossip. D may be nil.
func (d *LimitDefaults) FirstBurstOf(l *Limit) FirstBurst {
	if d == nil || l.Algorithm == AlgorithmFairShare || l.Credits != nil {
		d = &LimitDefaults{}
	}
	if l.FirstBurst == "" && d.SharingOf(l) != SharingGossip {
		return ""
	}
	return cmp.Or(l.FirstBurst, d.FirstBurst, FirstBurstFull)
}
