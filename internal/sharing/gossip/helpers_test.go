package gossip_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

const start = limit.Instant(1_760_000_000_000_000_000)

// Most tests use the limit daily, which has no refill while they run. So a counter has lost exactly
// the admitted tokens. The limit hot refills 1000 tokens per second.
const daily, hot = uint64(1), uint64(2)

func limits() map[uint64]decide.Params {
	return map[uint64]decide.Params{
		daily: must(decide.FixedWindow(1000, limit.Day)),
		hot:   must(decide.TokenBucket(1000, limit.Second, 1000)),
	}
}

func must(p decide.Params, err error) decide.Params {
	if err != nil {
		panic(err)
	}
	return p
}

// counters implements gossip.Counters with an account.Store, as package engine does.
type counters struct {
	*account.Store
	refs   map[uint64]account.Ref // by limit
	resets int                    // number of calls of Reset
}

func newCounters(t testing.TB, limits map[uint64]decide.Params) *counters {
	t.Helper()
	store, err := account.New(account.Options{MaxKeys: 100_000})
	if err != nil {
		t.Fatal(err)
	}
	c := &counters{Store: store}
	c.setLimits(start, limits)
	return c
}

// setLimits replaces the node's limits.
func (c *counters) setLimits(now limit.Instant, limits map[uint64]decide.Params) {
	ids := slices.Sorted(maps.Keys(limits))
	all := make([]account.Meter, len(ids))
	for i, id := range ids {
		all[i] = account.Meter{Limit: id, Params: limits[id]}
	}
	c.refs = map[uint64]account.Ref{}
	for i, ref := range c.SetMeters(now, all) {
		c.refs[ids[i]] = ref
	}
}

func (c *counters) With(now limit.Instant, id estimate.ID, create bool, f func(*estimate.Counter)) bool {
	ref, ok := c.refs[id.Limit]
	return ok && c.Store.With(now, id.Key, ref, create, f)
}

func (c *counters) Rule(_ limit.Instant, id uint64, _ uint16) (*decide.Params, *estimate.Rule, bool) {
	ref, ok := c.refs[id]
	if !ok {
		return nil, nil, false
	}
	p, r := c.Store.Rule(ref)
	return p, r, true
}

// request sends n requests for one token each, and returns the number of admitted ones.
func (c *counters) request(now limit.Instant, k limit.Key, id uint64, n int) (admitted int) {
	for range n {
		if c.Charge(now, []account.Charge{{Key: k, Meter: c.refs[id], Cost: 1}}) {
			admitted++
		}
	}
	return admitted
}

// level returns the largest cost that the node would admit.
func (c *counters) level(now limit.Instant, k limit.Key, id uint64) int {
	charge := []account.Charge{{Key: k, Meter: c.refs[id], Shadow: true}}
	c.Charge(now, charge)
	return int(charge[0].Reading.Remaining)
}

func (c *counters) SetPool(nodes int) { c.Store.SetPool(nodes, gossip.Delay) }

func (c *counters) Reset(limit.Instant) {
	c.resets++
	c.Store.Reset()
}

// node is one node of a simulated pool.
type node struct {
	*gossip.Node
	counters *counters
	errs     []error
}

// pool is a set of nodes in one simulated network.
type pool struct {
	*sim.World
	t      testing.TB
	addrs  []string
	nodes  []*node       // nil for a node that is down
	starts byte          // number of starts of all nodes
	trace  *bytes.Buffer // if not nil, receives a line for each frame

	// stateOf returns the state of node j in the view of node i. It returns 0 if j is not in the
	// view. If nil, all nodes have the same correct view.
	stateOf func(i, j int) gossip.MemberState
	leaving map[int]bool // nodes that are leaving

	guests map[int]bool
}

// lan is a network without loss, with a delay of at most 1 ms.
func lan(string, string) sim.Link { return sim.Link{Max: limit.Millisecond} }

// newPool returns a pool of n nodes that have joined.
func newPool(t testing.TB, seed uint64, n int) *pool {
	t.Helper()
	p := startPool(t, seed, n)
	p.join()
	p.Run(100 * limit.Millisecond) // until all nodes agree on the owners
	return p
}

// startPool returns a pool of n nodes that have just started.
func startPool(t testing.TB, seed uint64, n int) *pool {
	t.Helper()
	p := &pool{World: sim.New(seed, start), t: t, nodes: make([]*node, n), leaving: map[int]bool{}}
	p.Link = lan
	for i := range n {
		p.addrs = append(p.addrs, fmt.Sprintf("10.0.0.%d:7946", i+1))
	}
	for i := range n {
		p.boot(i, p.Now().Add(limit.Span(i)))
	}
	p.updateViews()
	return p
}

// maxLedgers is the number of counters that a node of a pool can own.
const maxLedgers = 10_000

// boot starts node i without memory. It replaces a running one.
func (p *pool) boot(i int, born limit.Instant) {
	p.t.Helper()
	p.starts++
	n := &node{counters: newCounters(p.t, limits())}
	var err error
	n.Node, err = gossip.New(gossip.Options{
		Name: nameOf(i), Counters: n.counters, MaxHomes: maxLedgers, Guest: p.guests[i],
		Seed: gossip.Seed{Value: [16]byte{0: byte(i + 1), 15: p.starts}, Born: born},
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.nodes[i] = n
	out := p.outbox(i)
	p.Attach(p.addrs[i], func(from string, frame []byte) {
		if err := n.Receive(p.Now(), from, frame, out); err != nil {
			n.errs = append(n.errs, err)
		}
	})
	n.SetView(p.Now(), p.view(i))
	n.Start(p.Now())
	p.Every(p.Now().Add(limit.Span(p.Rand().Int64N(int64(gossip.Interval)))), gossip.Interval, func() bool {
		if p.nodes[i] != n {
			return false
		}
		n.Tick(p.Now(), out)
		return true
	})
}

// outbox returns the Outbox of node i. It checks and traces the frames.
func (p *pool) outbox(i int) gossip.Outbox { return checkedOutbox{p, i, p.Outbox(p.addrs[i])} }

type checkedOutbox struct {
	p   *pool
	i   int
	out gossip.Outbox
}

func (c checkedOutbox) Send(to string, frame []byte) {
	if len(frame) > gossip.MaxFrame {
		c.p.t.Errorf("node sends a frame of %d bytes, want at most %d", len(frame), gossip.MaxFrame)
	}
	if c.p.trace != nil {
		fmt.Fprintf(c.p.trace, "%d %d -> %s %x\n", c.p.Now(), c.i, to, frame)
	}
	c.out.Send(to, frame)
}

// view returns the View of node i.
func (p *pool) view(i int) gossip.View {
	v := gossip.View{Leaving: p.leaving[i]}
	for _, n := range p.nodes {
		if n != nil {
			v.Expected++
		}
	}
	for j, addr := range p.addrs {
		state := gossip.Alive
		switch {
		case p.stateOf != nil:
			state = p.stateOf(i, j)
		case p.nodes[j] == nil:
			state = 0
		case p.leaving[j]:
			state = gossip.Leaving
		}
		if j != i && state != 0 {
			v.Members = append(v.Members, gossip.Member{
				Name: nameOf(j), Address: addr, State: state, Guest: p.guests[j],
			})
		}
	}
	return v
}

func nameOf(i int) limit.NodeID { return limit.NodeID(fmt.Sprintf("node-%d", i)) }

// updateViews updates the views of all nodes.
func (p *pool) updateViews() {
	for i, n := range p.nodes {
		if n != nil {
			n.SetView(p.Now(), p.view(i))
		}
	}
}

// crash crashes node i. The other nodes notice it only after updateViews.
func (p *pool) crash(i int) {
	p.nodes[i] = nil
	p.Attach(p.addrs[i], nil)
}

// join waits until all nodes have joined and use the same seed.
func (p *pool) join() {
	p.t.Helper()
	p.until("all nodes have joined", 4*limit.Second, func() bool {
		return !slices.ContainsFunc(p.nodes, func(n *node) bool { return n != nil && !n.Joined() })
	})
	p.until("all nodes have the same seed", 2*limit.Second, p.sameSeed)
}

// sameSeed reports whether all nodes use the same seed.
func (p *pool) sameSeed() bool {
	seeds := map[gossip.Seed]bool{}
	for _, n := range p.nodes {
		if n != nil {
			seeds[n.Seed()] = true
		}
	}
	return len(seeds) == 1
}

// until runs the simulation until ok returns true, and returns the time that took.
func (p *pool) until(what string, within limit.Span, ok func() bool) limit.Span {
	p.t.Helper()
	began := p.Now()
	for !ok() {
		if p.Now().Sub(began) > within {
			p.t.Fatalf("timeout after %v, waiting until %s", within.Duration(), what)
		}
		p.Run(limit.Millisecond)
	}
	return p.Now().Sub(began)
}

// request sends n requests for one token each to node i, and returns the number of admitted ones.
func (p *pool) request(i int, k limit.Key, id uint64, n int) int {
	return p.nodes[i].counters.request(p.Now(), k, id, n)
}

// level returns the largest cost that node i would admit.
func (p *pool) level(i int, k limit.Key, id uint64) int {
	return p.nodes[i].counters.level(p.Now(), k, id)
}

// levels returns the largest cost that each running node would admit.
func (p *pool) levels(k limit.Key, id uint64) (all []int) {
	for i, n := range p.nodes {
		if n != nil {
			all = append(all, p.level(i, k, id))
		}
	}
	return all
}

// ownerOf returns the owner and the backup of a key among the running nodes.
func (p *pool) ownerOf(k limit.Key) (owner, backup int) {
	var up []ring.Node
	for i, n := range p.nodes {
		if n != nil && !p.leaving[i] {
			up = append(up, ring.Node{Name: nameOf(i), Number: int32(i)})
		}
	}
	first, second := ring.New(up).Owner(k)
	return int(first), int(second)
}

// ownerAmong returns the name of the node that owns a key, in a pool of the given nodes.
func ownerAmong(k limit.Key, names ...limit.NodeID) string {
	nodes := make([]ring.Node, len(names))
	for i, name := range names {
		nodes[i] = ring.Node{Name: name, Number: int32(i)}
	}
	first, _ := ring.New(nodes).Owner(k)
	return string(names[first])
}

// key returns the i-th key of a pseudo-random sequence.
func key(i uint64) limit.Key {
	x := (i + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return limit.Key{Hi: x ^ x>>31, Lo: x * 0x9e3779b97f4a7c15}
}

// keyOwnedBy returns a key with the given owner and backup. If backup is -1, the backup can be any
// node.
func (p *pool) keyOwnedBy(owner, backup int) limit.Key {
	for i := range uint64(10_000) {
		if a, b := p.ownerOf(key(i)); a == owner && (backup < 0 || b == backup) {
			return key(i)
		}
	}
	p.t.Fatalf("no key has the owner %d and the backup %d", owner, backup)
	return limit.Key{}
}
