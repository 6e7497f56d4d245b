package membership_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// listed is a discovery.Source that a test changes.
type listed struct {
	mu       sync.Mutex
	members  []discovery.Endpoint
	watchers map[chan struct{}]bool
}

func (l *listed) Watch(ctx context.Context, changed func([]discovery.Endpoint)) error {
	changes := make(chan struct{}, 1)
	l.mu.Lock()
	if l.watchers == nil {
		l.watchers = map[chan struct{}]bool{}
	}
	l.watchers[changes] = true
	l.mu.Unlock()
	for {
		l.mu.Lock()
		members := slices.Clone(l.members)
		l.mu.Unlock()
		changed(members)
		select {
		case <-ctx.Done():
			return nil
		case <-changes:
		}
	}
}

// set lists the addresses. A leading "!" means not serving, "@" precedes a zone, and "/" a node.
func (l *listed) set(addresses ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.members = nil
	for _, a := range addresses {
		address, down := strings.CutPrefix(a, "!")
		address, node, _ := strings.Cut(address, "/")
		address, zone, _ := strings.Cut(address, "@")
		to := netip.MustParseAddrPort(address)
		l.members = append(l.members, discovery.Endpoint{
			Name: address, Host: to.Addr().String(), Ports: map[string]int{"gossip": int(to.Port())}, Zone: zone, Node: node, Serving: !down,
		})
	}
	for woken := range l.watchers {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
}

// peer is a running Membership and what it reported.
type peer struct {
	*membership.Membership
	name, address string
	side          *memnet.Link
	kill          context.CancelFunc
	done          chan error

	mu      sync.Mutex
	views   []membership.View
	reports []error
}

// optionsFor returns the required options.
func optionsFor(name, address string) membership.Options {
	return membership.Options{
		Name: name, Listen: netip.MustParseAddrPort(address), Port: "gossip", Changed: func(membership.View) {},
	}
}

// join starts an enforcer.
func join(t *testing.T, n *memnet.Network, source discovery.Source, name, address string, set ...func(*membership.Options)) *peer {
	t.Helper()
	p := newPeer(t, n, source, name, address, set...)
	p.run(t)
	return p
}

// newPeer returns an enforcer that does not run yet.
func newPeer(t *testing.T, n *memnet.Network, source discovery.Source, name, address string, set ...func(*membership.Options)) *peer {
	t.Helper()
	p := &peer{name: name, address: address, side: n.NewLink(address), done: make(chan error, 1)}
	o := optionsFor(name, address)
	o.Source = source
	o.Changed = func(v membership.View) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.views = append(p.views, v)
	}
	o.Report = func(err error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.reports = append(p.reports, err)
	}
	for _, f := range set {
		f(&o)
	}
	var err error
	p.Membership, err = membership.New(p.side, o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// run runs p until it crashes or the test ends.
func (p *peer) run(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	p.kill = cancel
	go func() { p.done <- p.Run(ctx) }()
	t.Cleanup(func() { p.crash(t) })
}

// crash ends p without notifying the others.
func (p *peer) crash(t *testing.T) {
	t.Helper()
	p.side.Close()
	p.kill()
	if err := <-p.done; err != nil {
		t.Errorf("%s: %v", p.name, err)
	}
	p.done <- nil
}

func (p *peer) view() membership.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.views) == 0 {
		return membership.View{}
	}
	return p.views[len(p.views)-1]
}

func (p *peer) conflicts() []error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.reports)
}

// others describes the view of p without p itself: "b c(Leaving) d(Unreachable) of 5".
func (p *peer) others() string {
	v := p.view()
	var parts []string
	for _, m := range v.Members {
		part := m.Name
		if m.State != membership.Alive {
			part += "(" + m.State.String() + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(append(parts, fmt.Sprintf("of %d", v.Expected)), " ")
}

// within waits until check returns nil, and returns how long that took. It fails the test after limit.
func within(t *testing.T, limit time.Duration, what string, check func() error) time.Duration {
	t.Helper()
	took, err := wait.Within(t.Context(), what, limit, func() error {
		synctest.Wait()
		return check()
	})
	if err != nil {
		t.Fatal(err)
	}
	return took
}

// holdsWithin is within with a condition that has no error to report.
func holdsWithin(t *testing.T, limit time.Duration, what string, holds func() bool) time.Duration {
	t.Helper()
	return within(t, limit, what, func() error {
		if !holds() {
			return errors.New("it did not happen")
		}
		return nil
	})
}

// awaitOthers waits until each peer has the wanted view of the others.
func awaitOthers(t *testing.T, limit time.Duration, want map[*peer]string) {
	t.Helper()
	within(t, limit, "the views of the others", func() error {
		for p, w := range want {
			if got := p.others(); got != w {
				return fmt.Errorf("%s sees %q, want %q", p.name, got, w)
			}
		}
		return nil
	})
}

// form starts a pool whose list has all enforcers, and waits until all are connected.
func form(t *testing.T, n *memnet.Network, size int) (peers []*peer, list *listed) {
	t.Helper()
	list = &listed{}
	var addresses []string
	for i := range size {
		addresses = append(addresses, fmt.Sprintf("10.0.0.%d:7946", i+1))
	}
	list.set(addresses...)
	for i, a := range addresses {
		peers = append(peers, join(t, n, list, fmt.Sprintf("p%02d", i+1), a))
	}
	holdsWithin(t, 10*time.Second, fmt.Sprintf("a pool of %d forms", size), func() bool {
		return !slices.ContainsFunc(peers, func(p *peer) bool { return countReachable(p) != size-1 })
	})
	return peers, list
}

// countReachable returns the number of other members that are not unreachable.
func countReachable(p *peer) (n int) {
	for _, m := range p.view().Members {
		if m.State != membership.Unreachable {
			n++
		}
	}
	return n
}
