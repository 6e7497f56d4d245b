package simulated

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/discovery"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/membership"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/memnet"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
)

// View is a view of the pool that membership gave to one start of a node.
type View struct {
	At          time.Duration
	Node, Start int
	View        membership.View
}

// pool is the membership of all nodes.
type pool interface {
	// advance returns the views until a time, in their order.
	advance(until time.Duration) []View

	join(*node)
	changed(*node) // its state
	announceLeave(*node)
	leave(*node)
	exit(*node)

	pause(node int, d time.Duration)
	cut(func(from, to string) bool)
}

// recordedPool repeats the views of an earlier run.
type recordedPool struct{ views []View }

func (p *recordedPool) advance(until time.Duration) (due []View) {
	for len(p.views) > 0 && p.views[0].At <= until {
		due, p.views = append(due, p.views[0]), p.views[1:]
	}
	return due
}

func (*recordedPool) join(*node)                     {}
func (*recordedPool) changed(*node)                  {}
func (*recordedPool) announceLeave(*node)            {}
func (*recordedPool) leave(*node)                    {}
func (*recordedPool) exit(*node)                     {}
func (*recordedPool) pause(int, time.Duration)       {}
func (*recordedPool) cut(func(from, to string) bool) {}

// listDelay is the time until an EndpointSlice shows a change of a pod.
const listDelay = 500 * time.Millisecond

// memberlistPool runs package membership for each node.
type memberlistPool struct {
	cluster *Cluster
	network *memnet.Network
	began   time.Time
	members map[int]*member

	mu       sync.Mutex
	views    []View                     // since the last advance
	listed   map[int]discovery.Endpoint // by node
	watchers map[chan struct{}]bool
}

// member is the membership of one start of a node.
type member struct {
	*membership.Membership
	link   *memnet.Link
	ctx    context.Context
	cancel context.CancelFunc
}

func newMemberlistPool(t testing.TB, c *Cluster) *memberlistPool {
	p := &memberlistPool{
		cluster: c, network: memnet.New(t, c.script.Seed), began: time.Now(),
		members: map[int]*member{}, listed: map[int]discovery.Endpoint{}, watchers: map[chan struct{}]bool{},
	}
	for number := 0; c.script.Static && number < c.script.Enforcers; number++ {
		p.listed[number] = endpointOf(number, true)
	}
	return p
}

func endpointOf(number int, serving bool) discovery.Endpoint {
	address := netip.MustParseAddrPort(addressOf(number))
	return discovery.Endpoint{Name: addressOf(number), Host: address.Addr().String(), Ports: map[string]int{"gossip": int(address.Port())}, Serving: serving}
}

func (p *memberlistPool) advance(until time.Duration) []View {
	from := time.Since(p.began)
	time.Sleep(until - from)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	views := p.views
	p.views = nil
	for i := range views { // the first view of a new node belongs to this step, also in a replay
		views[i].At = max(views[i].At, from+1)
	}
	return views
}

func (p *memberlistPool) join(n *node) {
	number, start := n.number, n.starts
	gate := &lifecycle.ViewGate{Forward: func(v membership.View) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.views = append(p.views, View{time.Since(p.began), number, start, v})
	}}
	m := &member{link: p.network.Listen(addressOf(number))}
	var err error
	m.Membership, err = membership.New(m.link, membership.Options{
		Name: string(n.name()), Listen: netip.MustParseAddrPort(addressOf(number)), Source: source{p, gate}, Port: "gossip", Changed: gate.Changed,
		Revision: gossip.Revision, Guest: n.role == robustness.Guest,
	})
	if err != nil {
		p.cluster.t.Fatal(err)
	}
	m.ctx, m.cancel = context.WithCancel(p.cluster.t.Context())
	p.members[number] = m
	p.changed(n)
	go func() { _ = m.Run(m.ctx) }() // it fails only with a source that does
}

// changed lists an enforcer as Kubernetes does. A pod that starts is listed at once. The slice shows later
// that it has become ready, or has ended. A crashed pod stays listed, and is not serving.
func (p *memberlistPool) changed(n *node) {
	if p.cluster.script.Static || n.role == robustness.Guest {
		return
	}
	number, state := n.number, n.state
	update := func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.listed[number] = endpointOf(number, state == robustness.Ready || state == robustness.Stopping)
		for w := range p.watchers {
			select {
			case w <- struct{}{}:
			default:
			}
		}
	}
	if _, listed := p.endpoint(number); listed {
		time.AfterFunc(listDelay, update)
	} else {
		update()
	}
}

func (p *memberlistPool) endpoint(number int) (discovery.Endpoint, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e, listed := p.listed[number]
	return e, listed
}

// announceLeave implements pool. An enforcer only logs the errors of Leave and Stop.
func (p *memberlistPool) announceLeave(n *node) {
	m := p.members[n.number]
	go func() { _ = m.Leave(m.ctx) }()
}

func (p *memberlistPool) leave(n *node) {
	m := p.members[n.number]
	go func() { _ = m.Stop(m.ctx) }()
}

func (p *memberlistPool) exit(n *node) {
	m := p.members[n.number]
	m.link.Close()
	m.cancel()
	if n.state == robustness.Stopping && !p.cluster.script.Static && !p.cluster.script.Storage { // its pod is deleted
		number := n.number
		time.AfterFunc(2*listDelay, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.listed, number)
		})
	}
}

func (p *memberlistPool) pause(number int, d time.Duration)  { p.members[number].link.Stall(d) }
func (p *memberlistPool) cut(cut func(from, to string) bool) { p.network.Sever(cut) }

// source is the discovery.Source of one node.
type source struct {
	*memberlistPool
	gate *lifecycle.ViewGate
}

// Watch implements discovery.Source.
func (s source) Watch(ctx context.Context, changed func([]discovery.Endpoint)) error {
	changes := make(chan struct{}, 1)
	for {
		s.mu.Lock()
		s.watchers[changes] = true
		var list []discovery.Endpoint
		for _, number := range slices.Sorted(maps.Keys(s.listed)) {
			list = append(list, s.listed[number])
		}
		s.mu.Unlock()
		changed(list)
		s.gate.Release(list)
		select {
		case <-ctx.Done():
			return nil
		case <-changes:
		}
	}
}
