package membership

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// unlistedTimeout is how long a member that does not answer, and that discovery never listed,
// may still be alive. It is long enough to detect and repair a network partition.
const unlistedTimeout = time.Minute

// roster holds what one enforcer knows about the pool. It has no clock and no lock. The zero
// value is an empty pool.
type roster struct {
	self  node
	nodes map[string]*node // the others, by name
	seeds []seed           // the latest list from discovery

	// left has the addresses of enforcers that have left while discovery still lists them as serving. A
	// fixed list always does.
	left map[netip.AddrPort]bool

	crashes crashes

	// isSelf reports whether an address leads to this enforcer, besides the advertised one. Nil
	// means that no other address does.
	isSelf func(netip.AddrPort) bool
}

// node is an enforcer that has answered at least once.
type node struct {
	name    string
	address netip.AddrPort
	meta         // the metadata that it announces
	alive   bool // according to SWIM
	listed  bool // discovery has listed its address since the first answer

	// since is when alive last changed.
	since time.Time

	process uint64 // see Membership.Heard; 0 if unknown
}

// seed is an address at which discovery expects an enforcer. Its name is unknown.
type seed struct {
	host  string // an IP address, or a host name to look up
	port  uint16
	addrs []netip.AddrPort // the addresses of host, empty until they are known

	// serving reports whether discovery lists it as serving.
	serving bool
	zone    string // according to discovery, empty if unknown

	terminating bool // its pod is being deleted
}

func seedAt(a netip.AddrPort) seed {
	return seed{host: a.Addr().String(), port: a.Port(), addrs: []netip.AddrPort{a}}
}

func (s seed) is(address netip.AddrPort) bool { return slices.Contains(s.addrs, address) }

// update stores what SWIM reports about a node.
func (r *roster) update(name string, address netip.AddrPort, alive bool, m meta, now time.Time) {
	if name == r.self.name {
		return
	}
	n, known := r.nodes[name]
	if !known || n.address != address {
		if !alive {
			return // the node has been replaced or removed
		}
		n = &node{name: name, address: address, since: now}
		if r.nodes == nil {
			r.nodes = map[string]*node{}
		}
		r.nodes[name] = n
	}
	if n.alive != alive {
		n.alive = alive
		n.since = now
		if !alive && !m.leaving && !m.guest {
			r.noteCrash(n)
		}
	}
	n.meta = m
}

// updateZone sets the zone of this enforcer from discovery, and reports whether it changed. The
// zone stays the same while discovery does not list this enforcer.
func (r *roster) updateZone() (changed bool) {
	self := map[netip.AddrPort]bool{r.self.address: true}
	i := slices.IndexFunc(r.seeds, func(s seed) bool { return r.isMet(s, self) })
	if i < 0 || r.seeds[i].zone == r.self.zone {
		return false
	}
	r.self.zone = r.seeds[i].zone
	return true
}

// view removes the nodes that are known to be dead, and returns the rest. The view may change
// at nextChange without a new event. Zero means that it does not.
func (r *roster) view(now time.Time) (v View, nextChange time.Time) {
	v = View{Self: r.member(&r.self), Listed: len(r.seeds) > 0}
	met := r.met()
	holders := r.holders()
	for name, n := range r.nodes {
		expires, dead := r.expiry(n, met[n.address], now)
		if dead {
			delete(r.nodes, name)
			if n.leaving && !n.guest {
				r.noteLeft(n.address)
			}
			continue
		}
		if n.alive && (holders[n.address] != n || n.address == r.self.address) {
			continue // a newer node has the address; SWIM finds out later that n is dead
		}
		if !expires.IsZero() && (nextChange.IsZero() || expires.Before(nextChange)) {
			nextChange = expires
		}
		v.Members = append(v.Members, r.member(n))
	}
	slices.SortFunc(v.Members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	for _, n := range r.nodes {
		met[n.address] = true
	}
	r.addLeft(met)
	v.Expected = 1 + len(v.Members)
	for _, s := range r.seeds {
		if s.serving && !r.isMet(s, met) {
			v.Expected++
			for _, a := range s.addrs { // an address that is listed twice counts once
				met[a] = true
			}
		}
	}
	return v, nextChange
}

func (r *roster) noteLeft(address netip.AddrPort) {
	if r.left == nil {
		r.left = map[netip.AddrPort]bool{}
	}
	r.left[address] = true
}

// addLeft adds the enforcers that have left to those that were met. It forgets an address when another
// enforcer has it, or when discovery has noticed the end.
func (r *roster) addLeft(met map[netip.AddrPort]bool) {
	for address := range r.left {
		if met[address] || !slices.ContainsFunc(r.seeds, func(s seed) bool { return s.serving && s.is(address) }) {
			delete(r.left, address)
		} else {
			met[address] = true
		}
	}
}

// byName returns the nodes in a fixed order, so that a simulation repeats exactly.
func (r *roster) byName() []*node {
	return slices.SortedFunc(maps.Values(r.nodes), func(a, b *node) int { return cmp.Compare(a.name, b.name) })
}

// holders returns the newest node at each address.
func (r *roster) holders() map[netip.AddrPort]*node {
	all := make(map[netip.AddrPort]*node, len(r.nodes))
	for _, n := range r.byName() {
		if other := all[n.address]; n.alive && (other == nil || n.since.After(other.since)) {
			all[n.address] = n
		}
	}
	return all
}

// expiry reports whether n is known to be dead. If n may be declared dead later without a new
// event, it returns when. addressTaken means that a live enforcer has the address of n.
func (r *roster) expiry(n *node, addressTaken bool, now time.Time) (expires time.Time, dead bool) {
	i := slices.IndexFunc(r.seeds, func(s seed) bool { return s.is(n.address) })
	n.listed = n.listed || i >= 0
	switch {
	case n.alive:
		return time.Time{}, false
	case n.leaving, addressTaken, n.guest: // a guest that was only cut off finds the pool again by itself
		return time.Time{}, true
	case i >= 0:
		return time.Time{}, !r.seeds[i].serving
	case n.listed:
		return time.Time{}, true
	default:
		expires = n.since.Add(unlistedTimeout)
		return expires, !now.Before(expires)
	}
}

func (r *roster) member(n *node) Member {
	m := Member{Name: n.name, Zone: n.zone, Guest: n.guest, Older: n.revision < r.self.revision}
	if n.address.IsValid() {
		m.Address = n.address.String()
	}
	switch {
	case !n.alive:
		m.State = Unreachable
	case n.leaving:
		m.State = Leaving
	}
	return m
}

// missing returns where to look for enforcers that do not answer: seeds that were never met,
// and unreachable members.
func (r *roster) missing() []seed {
	met := r.met()
	var missing []seed
	for _, s := range r.seeds {
		if !r.isMet(s, met) {
			missing = append(missing, s)
		}
	}
	for _, n := range r.byName() {
		if !n.alive && !slices.ContainsFunc(missing, func(s seed) bool { return s.is(n.address) }) {
			missing = append(missing, seedAt(n.address))
		}
	}
	return missing
}

// planned returns Membership.Planned.
func (r *roster) planned() int {
	type place struct {
		host string
		port uint16
	}
	missing := map[place]bool{}
	for _, s := range r.missing() {
		if !s.terminating {
			missing[place{s.host, s.port}] = true
		}
	}
	return len(r.met()) + len(missing)
}

// met returns the addresses of this enforcer and of the members that answer.
func (r *roster) met() map[netip.AddrPort]bool {
	met := map[netip.AddrPort]bool{r.self.address: true}
	for _, n := range r.nodes {
		if n.alive {
			met[n.address] = true
		}
	}
	return met
}

// isMet reports whether one of the seed's addresses is in met, or leads to this enforcer.
func (r *roster) isMet(s seed, met map[netip.AddrPort]bool) bool {
	return slices.ContainsFunc(s.addrs, func(a netip.AddrPort) bool {
		return met[a] || r.isSelf != nil && r.isSelf(a)
	})
}

// aliveAddresses returns the addresses of the members that answer.
func (r *roster) aliveAddresses() []netip.AddrPort {
	var all []netip.AddrPort
	for _, n := range r.byName() {
		if n.alive {
			all = append(all, n.address)
		}
	}
	return all
}

// aliveEnforcers is aliveAddresses without guests.
func (r *roster) aliveEnforcers() (all []netip.AddrPort) {
	for _, n := range r.byName() {
		if n.alive && !n.guest {
			all = append(all, n.address)
		}
	}
	return all
}
