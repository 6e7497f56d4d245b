package hold_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

const (
	start = limit.Instant(1_000_000 * limit.Second)
	sec   = limit.Second

	// detection is the time until a pool notices a crash.
	detection = limit.Second
)

// pool is a pool of nodes on a simulated network.
type pool struct {
	t     *testing.T
	world *sim.World
	nodes []*member

	// corrected has the sum of all corrections by hold: the key of its counter is that of the hold.
	corrected map[limit.Key]limit.Amount
	last      limit.Instant // time of the last correction
	number    uint64        // of the last Ask
}

type member struct {
	*pool
	name   string
	number int32
	node   *hold.Node
	down   bool
}

// lossy is a bad network.
var lossy = sim.Link{Loss: .05, Repeat: .05, Min: limit.Millisecond / 5, Max: 3 * limit.Millisecond}

func newPool(t *testing.T, seed uint64, n int) *pool {
	t.Helper()
	p := &pool{t: t, world: sim.New(seed, start), corrected: map[limit.Key]limit.Amount{}}
	p.world.Link = func(string, string) sim.Link { return lossy }
	for i := range n {
		m := &member{pool: p, name: fmt.Sprint("node-", i), number: int32(i + 1)}
		m.node = hold.New(hold.Options{Life: uint64(m.number), MaxHolds: 10_000})
		out := p.world.Outbox(m.name)
		p.world.Attach(m.name, func(from string, frame []byte) {
			if err := m.node.Receive(m.now(), from, frame, out); err != nil {
				t.Errorf("%s: %v", m.name, err)
			}
			m.node.Flush(m.now(), out)
			m.correct()
		})
		p.nodes = append(p.nodes, m)
		p.world.Every(start, 5*limit.Millisecond, func() bool {
			if !m.down {
				m.node.Tick(m.now(), out)
				m.correct()
			}
			return true
		})
	}
	p.setViews()
	p.world.Run(sec)
	return p
}

func (m *member) now() limit.Instant { return m.world.Now() }

func (m *member) correct() {
	for _, c := range m.node.TakeCorrections() {
		m.corrected[c.Counter.Key] += c.Tokens
		m.last = m.now()
	}
}

// viewOf returns the view of a node that can own holds.
func viewOf(name string, expected int, peers ...sharing.Member) *sharing.View {
	slices.SortFunc(peers, func(a, b sharing.Member) int { return int(a.Number - b.Number) })
	return &sharing.View{Self: sharing.Member{Name: limit.NodeID(name), Owns: true, Reachable: true}, Peers: peers, Expected: expected}
}

// setViews gives each node the present view of the pool.
func (p *pool) setViews() {
	for _, m := range p.nodes {
		var peers []sharing.Member
		for _, o := range p.nodes {
			if o != m && !o.down {
				peers = append(peers, sharing.Member{Name: limit.NodeID(o.name), Number: o.number, Address: o.name, Incarnation: uint64(o.number), Owns: true, Reachable: true})
			}
		}
		if !m.down {
			m.node.SetView(m.now(), viewOf(m.name, len(p.nodes), peers...))
		}
	}
}

func (m *member) crash() {
	m.down = true
	m.world.Attach(m.name, nil)
	m.world.At(m.now().Add(detection), m.setViews)
}

// reserve adds a hold of 100 tokens.
func (m *member) reserve(timeout limit.Span) hold.ID {
	id := hold.ID{Hi: m.world.Rand().Uint64(), Lo: m.world.Rand().Uint64()}
	part := hold.Part{Counter: estimate.ID{Key: limit.Key(id), Limit: 1}, Tokens: 100}
	if got := m.do(hold.Ask{Op: hold.Reserve, Hold: id, Parts: []hold.Part{part}, Timeout: timeout}); got != hold.Done {
		m.t.Fatalf("reserved: %v, want Done", got)
	}
	return id
}

// caller waits for the result of an Ask.
type caller struct {
	*member
	ask    hold.Ask
	result hold.Result
}

// Wake implements hold.Waiter.
func (c *caller) Wake() { c.world.At(c.now(), c.try) }

func (c *caller) try() {
	if c.result == hold.Waiting {
		c.result = c.node.Do(c.now(), c.ask, c)
		c.correct()
	}
}

// begin starts an Ask at a node. An Ask without an operation is a Settle.
func (m *member) begin(a hold.Ask) *caller {
	m.pool.number++
	a.Number = m.pool.number<<8 | 2
	if a.Op == 0 {
		a.Op = hold.Settle
	}
	c := &caller{member: m, ask: a}
	c.try()
	return c
}

// do performs an Ask at a node, and returns its result.
func (m *member) do(a hold.Ask) hold.Result {
	c := m.begin(a)
	for range 4000 {
		if c.result != hold.Waiting {
			return c.result
		}
		m.world.Run(limit.Millisecond)
	}
	m.t.Fatal("an Ask has no result after 4 s")
	return 0
}

func (p *pool) expect(what string, id hold.ID, want limit.Amount) {
	p.t.Helper()
	if got := p.corrected[limit.Key(id)]; got != want {
		p.t.Errorf("%s: corrected by %d tokens, want %d", what, got, want)
	}
}

// A hold can be settled at any node, and has an effect once.
func TestSettleAtAnyNode(t *testing.T) {
	for _, nodes := range []int{1, 2, 5} {
		p := newPool(t, uint64(nodes), nodes)
		for i := range 50 {
			from, to := p.nodes[i%nodes], p.nodes[i*7%nodes]
			id := from.reserve(10 * sec)
			if got := to.do(hold.Ask{Hold: id, Cost: 130}); got != hold.Done {
				t.Errorf("%d nodes: result %v, want Done", nodes, got)
			}
			if got := from.do(hold.Ask{Hold: id, Cost: 500}); got != hold.Settled {
				t.Errorf("%d nodes: result of the second settlement %v, want Settled", nodes, got)
			}
			p.world.Run(11 * sec)
			p.expect("settled with 130 of 100", id, 30)
		}
	}
}

func TestExpiryAndRenewal(t *testing.T) {
	p := newPool(t, 1, 3)
	forgotten := p.nodes[0].reserve(2 * sec)
	renewed := p.nodes[1].reserve(2 * sec)
	cancelled := p.nodes[2].reserve(2 * sec)
	p.world.Run(sec)
	if got := p.nodes[2].do(hold.Ask{Op: hold.Renew, Hold: renewed, Timeout: 5 * sec}); got != hold.Done {
		t.Errorf("renewal: %v, want Done", got)
	}
	if got := p.nodes[0].do(hold.Ask{Hold: cancelled}); got != hold.Done {
		t.Errorf("cancellation: %v, want Done", got)
	}
	p.expect("cancelled", cancelled, -100)
	p.world.Run(2 * sec)
	p.expect("expired", forgotten, -100)
	p.expect("renewed", renewed, 0)
	if got := p.nodes[1].do(hold.Ask{Hold: forgotten, Cost: 1}); got != hold.Expired {
		t.Errorf("settled too late: %v, want Expired", got)
	}
	p.world.Run(4 * sec)
	p.expect("renewed, and then expired", renewed, -100)
	p.expect("expired", forgotten, -100)
	if got := p.nodes[1].do(hold.Ask{Hold: hold.ID{Hi: 1, Lo: 1}}); got != hold.Unknown {
		t.Errorf("a hold that never existed: %v, want Unknown", got)
	}
	p.world.Run(2 * limit.Minute)
	for _, m := range p.nodes {
		if m.node.Len() > 0 {
			t.Errorf("%s remembers %d holds", m.name, m.node.Len())
		}
	}
}

// Any node can crash, also the owner of a hold. The others go on, and correct each counter once.
func TestHoldsSurviveACrash(t *testing.T) {
	for seed := range uint64(10) {
		p := newPool(t, seed, 5)
		var settled, forgotten []hold.ID
		for i := range 100 {
			settled = append(settled, p.nodes[i%5].reserve(20*sec))
			forgotten = append(forgotten, p.nodes[i%5].reserve(4*sec))
		}
		p.nodes[seed%5].crash()
		for i, id := range settled {
			m := p.nodes[(int(seed)+1+i%4)%5]
			if got := m.do(hold.Ask{Hold: id, Cost: 40}); got != hold.Done {
				t.Errorf("seed %d, hold %d: %v, want Done", seed, i, got)
			}
		}
		p.world.Run(4*sec + detection)
		for i := range settled {
			p.expect(fmt.Sprintf("seed %d, settled %d", seed, i), settled[i], -60)
			p.expect(fmt.Sprintf("seed %d, forgotten %d", seed, i), forgotten[i], -100)
		}
	}
}

func TestHandles(t *testing.T) {
	for _, want := range []hold.Handle{{ID: hold.ID{Hi: 0x0123456789abcdef, Lo: 1}}, {ID: hold.ID{Hi: 1}, Slots: []uint64{2, 1 << 63}}} {
		got, err := hold.ParseHandle(want.String())
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" || err != nil {
			t.Errorf("%v, parsed (-want +got):\n%s", err, diff)
		}
	}
	for _, text := range []string{"", "12", strings.Repeat("g", 32), strings.Repeat("0", 34), strings.Repeat("0", 1600)} {
		if _, err := hold.ParseHandle(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// FuzzReceive checks that no frame makes a node panic.
func FuzzReceive(f *testing.F) {
	f.Add([]byte{hold.Version, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, frame []byte) {
		n := hold.New(hold.Options{Life: 1, MaxHolds: 10})
		n.SetView(start, viewOf("a", 2, sharing.Member{Name: "b", Number: 2, Address: "b", Incarnation: 2, Owns: true, Reachable: true}))
		out := sim.New(1, start).Outbox("a")
		_ = n.Receive(start, "b", frame, out)
		n.Tick(start.Add(sec), out)
		if n.Len() > 20 {
			t.Errorf("%d holds, want at most 10 open and 10 ended ones", n.Len())
		}
	})
}
