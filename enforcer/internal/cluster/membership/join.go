package membership

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// While members are missing, the enforcer tries to reach a few of them again and again. The
	// pause between rounds doubles from minRejoinPause to maxRejoinPause. It never gives up, so
	// the sides of a partitioned pool find each other however long the partition lasts.
	// memberlist alone forgets dead members and would not.
	//
	// A pause counts from the start of a round. Otherwise it would follow the timeout of an attempt
	// that began just before the partition ended, and the pool would stay apart for both.
	minRejoinPause = 250 * time.Millisecond
	maxRejoinPause = 2 * time.Second

	// joinsPerRound is the number of members that one round tries. Each that answers knows all
	// others on its side of a partition.
	joinsPerRound = 3

	lookupTimeout   = 2 * time.Second
	parallelLookups = 8
)

// Planned returns how many enforcers and guests the pool would have if all that discovery lists were running. Unlike
// View.Expected, it includes those that have left or are not ready, unless their pods are being deleted.
func (m *Membership) Planned() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.roster.planned()
}

// setSeeds stores a new list from discovery.
func (m *Membership) setSeeds(members []discovery.Endpoint) {
	m.mu.Lock()
	resolved := map[string][]netip.Addr{}
	for _, s := range m.roster.seeds {
		for _, a := range s.addrs {
			resolved[s.host] = append(resolved[s.host], a.Addr())
		}
	}
	m.roster.seeds = seedsOf(members, m.opts.Port, resolved)
	if m.roster.updateZone() && m.roster.self.address.IsValid() { // otherwise its first message has the zone
		signal(m.zoneChanged)
	}
	m.mu.Unlock()
	m.wake()
	signal(m.listChanged)
}

// seedsOf returns the gossip addresses of the endpoints. Resolved has the addresses of hosts
// that were looked up before.
func seedsOf(members []discovery.Endpoint, port string, resolved map[string][]netip.Addr) []seed {
	var seeds []seed
	byNode := inOneZone(members)
	for _, e := range members {
		number, ok := e.Ports[port]
		if !ok {
			continue
		}
		s := seed{host: e.Host, port: uint16(number), serving: e.Serving, terminating: e.Terminating, zone: zoneOf(e, byNode)}
		if a, err := netip.ParseAddr(e.Host); err == nil {
			s.addrs = []netip.AddrPort{netip.AddrPortFrom(a.Unmap(), s.port)}
		} else {
			for _, a := range resolved[e.Host] {
				s.addrs = append(s.addrs, netip.AddrPortFrom(a, s.port))
			}
		}
		if a, err := netip.ParseAddr(e.OtherHost); err == nil { // the enforcer may advertise either address
			s.addrs = append(s.addrs, netip.AddrPortFrom(a, s.port))
		}
		seeds = append(seeds, s)
	}
	return seeds
}

// rejoin looks for missing members until ctx ends.
func (m *Membership) rejoin(ctx context.Context, list *memberlist.Memberlist) {
	for pause := minRejoinPause; ; pause = min(2*pause, maxRejoinPause) {
		nextRound := time.After(pause + rand.N(pause/4)) //nolint:gosec // no secret
		if targets, unknown := m.targets(); len(targets) > 0 {
			m.lookup(ctx, targets)
			m.lookup(ctx, unknown)
			m.join(ctx, list, targets)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.listChanged:
			pause = minRejoinPause
		case <-nextRound:
		}
	}
}

// targets selects the members to contact in this round.
func (m *Membership) targets() (targets, unknown []seed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	targets, unknown = m.roster.targets(m.selfUnknown, rand.IntN)
	m.selfUnknown = false
	return targets, unknown
}

// targets selects some missing members at random. It also returns the other missing ones whose host names
// have no address yet: a lookup may show that they have already joined.
//
// With selfUnknown, the others may not know this enforcer although none of them is missing. Either they
// declared it dead before it started, or another enforcer with the same name was alive until a
// second ago. Then members that answer can be targets too.
//
// An enforcer that restarts quickly answers probes as before, but it has no list of guests. So each round of a
// guest includes one enforcer.
func (r *roster) targets(selfUnknown bool, intN func(int) int) (targets, unknown []seed) {
	missing := r.missing()
	if selfUnknown {
		for _, a := range r.aliveAddresses() {
			missing = append(missing, seedAt(a))
		}
	}
	for i := range missing {
		j := intN(i + 1)
		missing[i], missing[j] = missing[j], missing[i]
	}
	if i := slices.IndexFunc(missing, func(s seed) bool { return s.serving }); i > 0 { // the others may all have stopped
		missing[0], missing[i] = missing[i], missing[0]
	}
	some := min(len(missing), joinsPerRound)
	for _, s := range missing[some:] {
		if len(s.addrs) == 0 {
			unknown = append(unknown, s)
		}
	}
	targets = missing[:some:some]
	if hosts := r.aliveEnforcers(); r.self.guest && len(hosts) > 0 {
		targets = append(targets, seedAt(hosts[intN(len(hosts))]))
	}
	return targets, unknown
}

// join exchanges the whole state of the pool with each target that has about the same time.
func (m *Membership) join(ctx context.Context, list *memberlist.Memberlist, targets []seed) {
	var all sync.WaitGroup
	for _, target := range targets {
		all.Go(panics.Func(func() {
			for _, a := range target.addrs {
				if m.mayMeet(ctx, a) {
					_, _ = list.Join([]string{a.String()}) // memberlist logs the errors
				}
			}
		}))
	}
	all.Wait()
}

// lookup resolves the host names of the seeds, and updates all seeds with the same names. A
// name that cannot be resolved keeps its previous addresses.
func (m *Membership) lookup(ctx context.Context, seeds []seed) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var all sync.WaitGroup
	slots := make(chan struct{}, parallelLookups)
	for i := range seeds {
		if _, err := netip.ParseAddr(seeds[i].host); err == nil {
			continue
		}
		slots <- struct{}{}
		all.Go(func() {
			defer panics.Recover()
			defer func() { <-slots }()
			found, err := m.opts.Lookup(ctx, "ip", seeds[i].host)
			if err != nil || len(found) == 0 {
				return
			}
			seeds[i].addrs = nil
			for _, a := range found {
				seeds[i].addrs = append(seeds[i].addrs, netip.AddrPortFrom(a.Unmap(), seeds[i].port))
			}
			slices.SortFunc(seeds[i].addrs, netip.AddrPort.Compare) // IPv4 first
		})
	}
	all.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.roster.seeds {
		s := &m.roster.seeds[i]
		for _, looked := range seeds {
			if looked.host == s.host && looked.port == s.port {
				s.addrs = looked.addrs
			}
		}
	}
	m.wake()
}
