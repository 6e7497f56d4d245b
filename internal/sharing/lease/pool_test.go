package lease_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	start = limit.Instant(1_000_000 * limit.Second)
	ms    = limit.Millisecond
	sec   = limit.Second

	// detection is the time until a pool notices that a node is unreachable.
	detection = sec
)

// pool is a pool of nodes on a simulated network.
type pool struct {
	t      testing.TB
	world  *sim.World
	nodes  []*member
	params decide.Params
	policy lease.OnUnreachable
	keys   int    // Options.MaxKeys
	starts uint64 // of nodes, so far

	rule *record.Rule // nil: counters have no records

	// lag is the longest delay with which a node receives a new view of the pool.
	lag limit.Span

	history
	waited int // number of requests that waited for an owner
}

// member is one start of a node.
type member struct {
	*pool
	name    string
	number  int32
	start   uint64 // its incarnation
	node    *lease.Node
	records *record.Node // nil without a rule
	sim     *sim.Node
	up      bool
	ready   bool // it knows the pool, so clients send requests to it
	leaving bool
	drained bool // it is leaving, and clients no longer send requests to it
	woken   int  // number of calls of Wake
	side    int  // of a split network
}

// newPool returns a pool whose nodes have known each other for a second.
func newPool(t testing.TB, seed uint64, nodes int, p decide.Params) *pool {
	if nodes > 1 {
		suite.WithoutRace(t, "a simulated pool has only one goroutine")
	}
	w := sim.New(seed, start)
	w.Link = func(string, string) sim.Link { return sim.Link{Min: ms / 2, Max: 3 * ms / 2} }
	pl := &pool{t: t, world: w, params: p, keys: 1_000_000}
	for range nodes {
		pl.join()
	}
	pl.sendViews()
	w.Run(sec)
	return pl
}

func (p *pool) join() *member {
	p.starts++
	m := &member{pool: p, name: fmt.Sprint("node-", len(p.nodes)), number: int32(len(p.nodes) + 1), start: p.starts, up: true}
	m.sim = p.world.Node(m.name)
	woken := false
	hurried := false
	next := uint64(0)
	out := p.world.Outbox(m.name)
	hurry := func() {
		if !hurried {
			hurried = true
			m.sim.After(ms/50, func() { hurried = false; m.node.Flush(m.sim.Now(), out) })
		}
	}
	var tick func()
	tick = func() {
		woken = false
		next++
		mine := next
		m.sim.After(m.node.Tick(m.sim.Now(), out), func() {
			if mine == next {
				tick()
			}
		})
	}
	if p.rule != nil {
		m.records = record.New(record.Options{
			Name: limit.NodeID(m.name), Incarnation: m.start, MaxRecords: p.keys, Wake: func() {}, Hurry: func() {},
		})
	}
	var err error
	m.node, err = lease.New(lease.Options{
		Name: limit.NodeID(m.name), Life: m.start, MaxKeys: p.keys, Records: m.records,
		Rule:   func(uint64, uint16) *record.Rule { return p.rule },
		Params: func(limit.Instant, uint64, uint16) *decide.Params { return &p.params },
		Wake: func() {
			m.woken++
			if !woken {
				woken = true
				m.sim.After(ms/20, tick)
			}
		},
		Hurry: hurry,
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.world.Attach(m.name, func(from string, frame []byte) {
		if frame[0] == record.Version {
			_ = m.records.Receive(m.sim.Now(), from, frame, out)
			return
		}
		_ = m.node.Receive(m.sim.Now(), from, frame, out) // frames from strangers are rejected
		hurry()
	})
	m.sim.After(0, tick)
	if m.records != nil {
		m.sim.Every(0, lease.Interval, func() bool {
			m.records.Tick(m.sim.Now(), out)
			m.node.Retry(m.sim.Now(), m.records.TakeKnown(), out)
			hurry()
			return true
		})
	}
	p.nodes = append(p.nodes, m)
	return m
}

// sendViews sends a new view to every node, with a delay of up to lag.
func (p *pool) sendViews() {
	for _, m := range p.nodes {
		if p.lag == 0 {
			m.updateView()
		} else if m.up {
			m.sim.After(limit.Span(p.world.Rand().Int64N(int64(p.lag))), m.updateView)
		}
	}
}

// updateView gives a node the present view of the pool.
func (m *member) updateView() {
	if !m.up {
		return
	}
	m.ready = true
	v := m.view()
	if m.records != nil {
		m.records.SetView(m.sim.Now(), v)
	}
	m.node.SetView(m.sim.Now(), v)
}

// view returns the pool as a node should see it now.
func (m *member) view() *sharing.View {
	view := &sharing.View{Self: sharing.Member{Name: limit.NodeID(m.name), Owns: !m.leaving, Reachable: true}, SeedTag: 7}
	reached := 0
	for _, o := range m.nodes {
		if !o.up {
			continue
		}
		view.Expected++
		if o.side == m.side {
			reached++
		}
		if o != m {
			view.Peers = append(view.Peers, sharing.Member{
				Name: limit.NodeID(o.name), Number: o.number, Address: o.name, Incarnation: o.start,
				Owns: !o.leaving, Reachable: o.side == m.side,
			})
		}
	}
	view.Minority = 2*reached <= view.Expected && reached < view.Expected
	slices.SortFunc(view.Peers, func(a, b sharing.Member) int { return int(a.Number - b.Number) })
	return view
}

// crash stops a node at once. The pool notices after the time detection.
func (m *member) crash() {
	m.up = false
	m.world.Attach(m.name, nil)
	m.world.At(m.world.Now().Add(detection), m.sendViews)
}

// leave makes a node hand over its ledgers, and then stop.
func (m *member) leave() {
	m.leaving = true
	m.sendViews()
	m.sim.After(m.lag+100*ms, func() { m.drained = true })
	m.sim.Every(max(m.lag, 1), 10*ms, func() bool {
		if !m.node.Left() {
			return true
		}
		m.up = false
		m.world.Attach(m.name, nil)
		m.sendViews()
		return false
	})
}

// split divides the network between the first n nodes and the others.
func (p *pool) split(n int) {
	var one []string
	for i, m := range p.nodes {
		m.side = 1
		if i < n {
			m.side = 0
			one = append(one, m.name)
		}
	}
	p.world.Split(one)
	p.world.At(p.world.Now().Add(detection), p.sendViews)
}

func (p *pool) heal() {
	for _, m := range p.nodes {
		m.side = 0
	}
	p.world.Heal()
	p.world.At(p.world.Now().Add(detection), p.sendViews)
}

// owner returns the node that owns a key.
func (p *pool) owner(key uint64) *member {
	for _, m := range p.nodes {
		if m.up && m.node.Owns(id(key).Key) {
			return m
		}
	}
	p.t.Fatal("no node owns the key")
	return nil
}

func (p *pool) alive() []*member {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(m *member) bool { return !m.up })
}

func id(i uint64) estimate.ID {
	x := (i + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>29) * 0xbf58476d1ce4e5b9
	return estimate.ID{Key: limit.Key{Hi: x ^ x>>32, Lo: x * 0x94d049bb133111eb}, Limit: 1}
}

// request is a request of a client. It is its own Waiter.
type request struct {
	*member
	charge  lease.Charge
	began   limit.Instant
	took    limit.Span // until its latest attempt
	pending bool
}

// Wake implements lease.Waiter.
func (r *request) Wake() {
	if r.pending {
		r.pending = false
		r.sim.After(ms/50, func() { r.try(r) })
	}
}

func (m *member) request(key uint64, cost limit.Amount) *request {
	m.arrived(m.world.Now(), key, cost)
	r := &request{member: m, began: m.world.Now()}
	r.charge = lease.Charge{ID: id(key), Params: &m.params, Rule: m.rule, Cost: cost, OnUnreachable: m.policy}
	r.try(r)
	return r
}

func (r *request) try(w lease.Waiter) {
	now := r.world.Now()
	r.took = now.Sub(r.began)
	if r.took >= lease.Patience {
		w = nil
	}
	r.node.Take(r.sim.Now(), &r.charge, w)
	switch r.charge.Outcome {
	case lease.Pending:
		r.pending = true
		if now == r.began {
			r.waited++
			r.sim.After(lease.Patience, func() {
				if r.pending {
					r.pending = false
					r.try(nil)
				}
			})
		}
	case lease.Admitted:
		r.admit(admission{began: r.began, at: now, cost: r.charge.Cost, key: r.charge.ID.Key, node: r.number})
		r.world.Note(uint64(r.number))
	}
}

// load sends requests at a constant rate. Key and where select the key and the node of each
// one.
func (p *pool) load(perSecond float64, key func(i int) uint64, where func(i int) *member) (stop func()) {
	i := 0
	going := true
	p.world.Every(p.world.Now(), limit.Span(float64(sec)/perSecond), func() bool {
		if m := where(i); going && m.up {
			m.request(key(i), 1)
		}
		i++
		return going
	})
	return func() { going = false }
}

func oneKey(int) uint64 { return 7 }

// anywhere returns a random node that is ready for requests.
func (p *pool) anywhere(int) *member {
	for {
		if m := p.nodes[p.world.Rand().IntN(len(p.nodes))]; m.up && m.ready && !m.drained {
			return m
		}
	}
}

func bucket(requests limit.Amount, per limit.Span, burst limit.Amount) decide.Params {
	p, err := decide.TokenBucket(requests, per, burst)
	if err != nil {
		panic(err)
	}
	return p
}
