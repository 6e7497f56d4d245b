package scenario

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// origin is the time when the load begins. Windows of up to an hour begin then too.
const origin = limit.Instant(472_222 * int64(limit.Hour))

// Pool is the pool of one run. Faults and scripts call its methods, with the numbers of nodes from
// 0.
type Pool struct {
	*sim.World
	scenario *Scenario
	system   System
	rand     *rand.Rand // for clocks, secrets and liveness; the network and the load have their own
	members  []*member
	source   *source
	links    int // number of changes of the network by Cut, Break and Heal
	record   recorder
	errs     []error
}

// member is one node, running or not.
type member struct {
	pool          *Pool
	index         int
	name, address string
	node          *sim.Node

	limiter     Limiter      // nil while the node is down
	incarnation uint64       // number of starts
	ticks       uint64       // number of calls of tickIn
	state       State        // the actual state; Absent while the node is down
	serving     bool         // the node receives requests
	retired     bool         // the node does not return
	view        []memberView // by number of the member

	alone              referee // the whole limit, by the node's clock; see System.KeepsLimit
	clears             uint64  // when alone began, see hashingLimiter
	entries            uint64  // received in previous incarnations
	requests, admitted int64   // of all incarnations and keys
}

// newPool returns a pool with running nodes.
func newPool(s *Scenario, system System, seed uint64) (*Pool, error) {
	p := &Pool{
		World: sim.New(seed, origin.Add(-Lead)), scenario: s, system: system,
		rand: rand.New(rand.NewPCG(seed, 0x9001)),
	}
	p.Link = s.Network.link(p)
	p.source = newSource(p, seed)
	p.record = newRecorder(s)
	for i := range s.Nodes {
		m := &member{pool: p, index: i, name: nodeName(i), address: address(i), view: make([]memberView, s.Nodes)}
		m.node = p.Node(m.address)
		m.node.SetClock(limit.Span(p.within(float64(s.Skew))), p.within(s.Drift))
		p.members = append(p.members, m)
	}
	first := p.members[:s.Nodes-s.Later]
	for _, m := range first {
		p.start(m)
	}
	for _, m := range first {
		p.initView(m)
	}
	return p, errors.Join(p.errs...)
}

// within returns a random number from -most to most.
func (p *Pool) within(most float64) float64 { return most * (2*p.rand.Float64() - 1) }

// nodeName returns the name of a node: a to z, then node-26 and so on.
func nodeName(i int) string {
	if i < 26 {
		return string(rune('a' + i))
	}
	return fmt.Sprint("node-", i)
}

func address(i int) string { return fmt.Sprintf("10.0.%d.%d:7946", i/256, i%256) }

// fail records an error of a node. Run returns it at the end.
func (p *Pool) fail(m *member, what string, err error) {
	if len(p.errs) < 10 {
		p.errs = append(p.errs, fmt.Errorf("after %v: node %s: %s: %w", p.Now().Sub(origin).Duration(), m.name, what, err))
	}
}

// Boot starts a node that is down, without memory of a previous start. The node receives requests
// when it is ready and the load balancers have noticed it.
func (p *Pool) Boot(i int) {
	m := p.members[i]
	if m.limiter != nil {
		return
	}
	p.start(m)
	p.initView(m)
	p.announce(change{m, m.incarnation, Alive})
}

// start starts the process of a node.
func (p *Pool) start(m *member) {
	m.incarnation++
	m.state = Alive
	m.retired = false
	var secret [16]byte
	for at := range secret {
		secret[at] = byte(p.rand.Uint32())
	}
	limiter, err := p.system.Boot(Identity{
		Name: m.name, Address: m.address, Born: m.node.Now(), Secret: secret, Out: p.Outbox(m.address),
		Now: m.node.Now, Wake: func() { m.tickIn(0) },
	})
	if err != nil {
		p.fail(m, "start", err)
		return
	}
	m.limiter = limiter
	m.alone = newReferee(p.scenario.Limit, m.node.Now())
	m.clears = 0
	p.Attach(m.address, func(from string, frame []byte) {
		if err := limiter.Receive(m.node.Now(), from, frame); err != nil {
			p.fail(m, "frame from "+from, err)
		}
	})
	m.tickIn(limit.Span(p.rand.Int64N(int64(firstTick))))
	p.serveWhenReady(m)
}

// firstTick is the longest time between the start of a node and its first Tick.
const firstTick = 50 * limit.Millisecond

// tickIn schedules the node's next Tick after d. It replaces the one scheduled before.
func (m *member) tickIn(d limit.Span) {
	m.ticks++
	tick := m.ticks
	incarnation := m.incarnation
	m.node.After(d, func() {
		if m.ticks == tick && m.incarnation == incarnation && m.limiter != nil {
			m.tickIn(m.limiter.Tick(m.node.Now()))
		}
	})
}

// serveWhenReady sends requests to a node when it is ready and the load balancers have noticed
// that.
func (p *Pool) serveWhenReady(m *member) {
	m.node.Every(0, 10*limit.Millisecond, func() bool {
		if !m.limiter.Ready() {
			return true
		}
		m.node.After(p.delay(), func() { p.serve(m, m.state == Alive) })
		return false
	})
}

// serve begins or ends sending requests to a node.
func (p *Pool) serve(m *member, serving bool) {
	m.serving = serving
	p.source.stale = true
}

// Crash ends a node. The other nodes get its requests at once, but notice the crash later.
func (p *Pool) Crash(i int) {
	m := p.members[i]
	if m.limiter == nil {
		return
	}
	p.end(m)
	p.detect(p.scenario.Liveness.Detect, change{m, m.incarnation, Unreachable})
	p.detect(p.scenario.Liveness.Gone, change{m, m.incarnation, Absent})
}

// Leave ends a node as planned. It announces that to the other nodes, requests move to them, and
// the node ends after Liveness.Drain.
func (p *Pool) Leave(i int) {
	m := p.members[i]
	if m.limiter == nil || m.state == Leaving {
		return
	}
	m.state = Leaving
	m.apply(change{m, m.incarnation, Leaving})
	m.updateView()
	p.announce(change{m, m.incarnation, Leaving})
	incarnation := m.incarnation
	m.node.After(p.delay(), func() { p.serve(m, false) })
	p.At(p.Now().Add(p.scenario.Liveness.Drain), func() {
		if m.incarnation != incarnation || m.limiter == nil {
			return
		}
		m.limiter.Stop(m.node.Now())
		p.end(m)
		p.announce(change{m, incarnation, Absent})
	})
}

// Restart calls Leave, and Boot when the node has been down for a time.
func (p *Pool) Restart(i int, down limit.Span) {
	p.Leave(i)
	p.At(p.Now().Add(p.scenario.Liveness.Drain+down), func() { p.Boot(i) })
}

// Retire removes a node from the pool, as Kubernetes does with a pod. First, requests move to other
// nodes. Leave follows after notice.
func (p *Pool) Retire(i int, notice limit.Span) {
	m := p.members[i]
	incarnation := m.incarnation
	m.node.After(p.delay(), func() { p.serve(m, false) })
	p.At(p.Now().Add(notice), func() {
		if m.incarnation == incarnation {
			m.retired = true
			p.Leave(i)
		}
	})
}

// end ends the process of a node.
func (p *Pool) end(m *member) {
	m.entries += m.limiter.Entries()
	m.limiter = nil
	m.state = Absent
	p.Attach(m.address, nil)
	p.serve(m, false)
}

// Pause stalls a node. Frames and requests to it wait.
func (p *Pool) Pause(i int, d limit.Span) { p.members[i].node.Pause(d) }

// Owner returns the number of the node that owns a key. It returns 0 if the algorithm has no
// owners.
func (p *Pool) Owner(key int) int {
	for _, m := range p.members {
		if m.limiter != nil && m.limiter.IsOwner(key) {
			return m.index
		}
	}
	return 0
}

// arrive sends a request to a node. If the node stalls, it decides the request afterwards.
func (p *Pool) arrive(m *member, key int) {
	if until, paused := m.node.Paused(); paused {
		arrival := p.Now()
		p.At(until, func() {
			if m.limiter != nil {
				p.decide(m, key, arrival)
			}
		})
		return
	}
	p.decide(m, key, p.Now())
}

// decide passes a request to a node. Arrival is when the request was sent.
func (p *Pool) decide(m *member, key int, arrival limit.Instant) {
	if async, ok := m.limiter.(AsyncLimiter); ok {
		async.DecideAsync(key, m.node.After, func(admitted bool) { p.decided(m, key, arrival, admitted) })
		return
	}
	p.decided(m, key, arrival, m.limiter.Decide(m.node.Now(), key))
}

// decided records a decision. It also checks that the node does not exceed the limit alone.
func (p *Pool) decided(m *member, key int, arrival limit.Instant, admitted bool) {
	note := uint64(m.index)<<1 | uint64(key)<<32
	m.requests++
	if admitted {
		m.admitted++
		note |= 1
	}
	p.Note(note)
	if key != 0 {
		return
	}
	cost := int64(p.scenario.Cost)
	p.record.request(m.index, arrival, p.Now(), cost, admitted)
	if admitted && p.system.KeepsLimit() {
		if h, ok := m.limiter.(hashingLimiter); ok && h.Clears() != m.clears {
			m.clears = h.Clears()
			m.alone = newReferee(p.scenario.Limit, m.node.Now())
		}
		if over := m.alone.excess(m.node.Now(), cost); over > tolerance {
			p.fail(m, "decide", fmt.Errorf("admitted %.3f tokens more than the whole limit", over))
		}
	}
}

// link returns the function for World.Link.
func (n *Network) link(p *Pool) func(from, to string) sim.Link {
	near := sim.Link{Loss: n.Loss, Repeat: n.Repeat, Min: n.Min, Max: n.Max}
	far := near
	far.Min = n.ZoneMin
	far.Max = n.ZoneMax
	zone := map[string]int{}
	for i := range p.scenario.Nodes {
		zone[address(i)] = i * max(1, n.Zones) / p.scenario.Nodes
	}
	return func(from, to string) sim.Link {
		l := near
		if n.Zones > 1 && zone[from] != zone[to] {
			l = far
		}
		if n.Stall > 0 && p.Rand().Float64() < n.Stall {
			late := 50*limit.Millisecond + limit.Span(p.Rand().Int64N(int64(200*limit.Millisecond)))
			l.Min += late
			l.Max += late
		}
		return l
	}
}
