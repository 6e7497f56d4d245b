package membership

import (
	"net/netip"
	"time"

	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// This file is for simulations. No seed controls memberlist, so they replace it by a model of SWIM, and keep the rest.

// The settings that a model of SWIM needs. params.go and join.go explain them.
const (
	ProbeInterval  = probeInterval
	ProbeTimeout   = probeTimeout
	SuspicionTime  = suspicionMult * probeInterval // for up to ten enforcers
	GossipInterval = gossipInterval
	GossipNodes    = gossipNodes
	Retransmits    = retransmitMult // for up to nine enforcers
	ResyncInterval = resyncInterval
	StreamTimeout  = streamTimeout
	RememberDead   = rememberDead
	MinRejoinPause = minRejoinPause
	MaxRejoinPause = maxRejoinPause
)

// Roster makes the views of one enforcer from what discovery and SWIM report, as a Membership does.
type Roster struct {
	roster roster
	last   *View
}

// NewRoster returns the Roster of an enforcer that has just started.
func NewRoster(self Member) *Roster {
	return &Roster{roster: roster{self: node{name: self.Name, address: netip.MustParseAddrPort(self.Address), alive: true, meta: metaOf(self)}}}
}

func metaOf(m Member) meta {
	return meta{leaving: m.State == Leaving, zone: m.Zone, revision: revision, guest: m.Guest}
}

// List takes a list from discovery. Its hosts must be IP addresses.
func (r *Roster) List(endpoints []discovery.Endpoint, port string) {
	r.roster.seeds = seedsOf(endpoints, port, nil)
}

// Hear takes what a member has announced of itself, and whether SWIM considers it alive. It may be this enforcer.
func (r *Roster) Hear(m Member, alive bool, now time.Time) {
	if m.Name == r.roster.self.name {
		r.roster.self.meta = metaOf(m)
	}
	r.roster.update(m.Name, netip.MustParseAddrPort(m.Address), alive, metaOf(m), now)
}

// View returns the view, and whether it is new. Unless nextChange is zero, the view may change then without an event.
func (r *Roster) View(now time.Time) (v View, changed bool, nextChange time.Time) {
	v, nextChange = r.roster.view(now)
	changed = r.last == nil || !v.equal(*r.last)
	r.last = &v
	return v, changed, nextChange
}

// Enforcers returns the addresses of the other enforcers that answer, without guests.
func (r *Roster) Enforcers() []string { return r.roster.enforcers() }

// Targets returns the addresses with which the enforcer exchanges its state in a round of looking for missing members.
func (r *Roster) Targets(first bool, intN func(int) int) (addresses []string) {
	targets, _ := r.roster.targets(first, intN)
	for _, t := range targets {
		addresses = append(addresses, t.addrs[0].String())
	}
	return addresses
}
