package checkpoint

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/secrettest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	quota = 1000
	step  = 20 * limit.Millisecond

	// round is the time in which each of three enforcers can write each small Secret.
	round = (3*secretCount + 3) * limit.Second
)

// testPool runs enforcers in virtual time, on a network without delay. The domains a and b each have a yearly quota by path.
type testPool struct {
	t       *testing.T
	now     limit.Instant
	secrets *secrettest.Secrets
	nodes   []*testNode
	starts  int
	frames  []func()
	maxFile int
	common  match.Seed // that all enforcers propose; zero: each has its own
}

type testNode struct {
	*Store // nil for an enforcer without checkpoints
	pool   *testPool
	engine *engine.Engine
	name   string
	copies secrettest.Copies
	side   int  // nodes reach only those of the same side
	leaves bool // from the next view on
	stepAt limit.Instant

	losesRecords bool // its frames with records do not arrive
}

func newPool(t *testing.T) *testPool {
	suite.WithoutRace(t, "a simulated pool is slow, and has one goroutine")
	return &testPool{t: t, now: limit.InstantOf(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)), secrets: secrettest.New("default"), maxFile: maxFile}
}

func (n *testNode) Send(to string, frame []byte) {
	p := n.pool
	if n.losesRecords && frame[0] == record.Version {
		return
	}
	frame = slices.Clone(frame)
	for _, o := range p.nodes {
		if o.name == to && o.side == n.side {
			p.frames = append(p.frames, func() { _ = o.engine.Driver().Receive(p.now, n.name, frame, o) })
		}
	}
}

// launch starts an enforcer, and does not wait until it is ready. Without copies, it has no checkpoints.
func (p *testPool) launch(copies secrettest.Copies, side int) *testNode {
	p.starts++
	p.now = p.now.Add(limit.Millisecond)
	n := &testNode{pool: p, name: fmt.Sprint("node-", p.starts), copies: copies, side: side}
	var err error
	o := engine.Options{Node: limit.NodeID(n.name), MaxKeys: 100_000, Seed: match.Seed{0: byte(p.starts), 15: byte(p.starts)}, Born: p.now}
	if p.common != (match.Seed{}) {
		o.ProposeCommonSeed(p.common)
	}
	n.engine, err = engine.New(o)
	if err != nil {
		p.t.Fatal(err)
	}
	if copies != nil {
		n.Store = New(Options{
			Pool: "default", Engine: n.engine.Storage(), Secrets: p.secrets, Copies: copies, Now: func() limit.Instant { return p.now }, Log: slog.New(slog.DiscardHandler),
		})
		n.maxFile = p.maxFile
	}
	var policies []policy.Policy
	for _, domain := range []string{"a", "b"} {
		yearly := policy.Limit{Name: "yearly", Key: []string{"request.path"}, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: quota, Per: "Year"}}
		policies = append(policies, policy.Policy{Namespace: "shop", Name: domain, Domain: domain, Limits: []policy.Limit{yearly}})
	}
	snapshot, err := policy.Compile(policy.New("default", policies))
	if err != nil {
		p.t.Fatal(err)
	}
	n.engine.Driver().SetPolicy(p.now, snapshot)
	p.nodes = append(p.nodes, n)
	p.updateViews()
	return n
}

// boot starts some new pods, and returns as soon as they are ready.
func (p *testPool) boot(count int) (started []*testNode) {
	p.t.Helper()
	for range count {
		started = append(started, p.launch(secrettest.Copies{}, 0))
	}
	p.awaitReady()
	return started
}

func (n *testNode) isReady() bool { return n.engine.Joined() && n.Settled() }

func (p *testPool) awaitReady() {
	p.t.Helper()
	for end := p.now.Add(20 * limit.Second); slices.ContainsFunc(p.nodes, func(n *testNode) bool { return !n.isReady() }); p.run(step) {
		if p.now > end {
			p.t.Fatal("an enforcer does not become ready")
		}
	}
}

func (p *testPool) crash(some ...*testNode) {
	some = slices.Clone(some)
	p.nodes = slices.DeleteFunc(p.nodes, func(n *testNode) bool { return slices.Contains(some, n) })
	p.updateViews()
}

// stop ends all enforcers in good order.
func (p *testPool) stop() {
	p.t.Helper()
	for _, n := range p.nodes {
		if err := n.SaveAll(p.t.Context(), true); err != nil {
			p.t.Fatal(err)
		}
	}
	p.crash(p.nodes...)
}

func (p *testPool) updateViews() {
	for _, n := range p.nodes {
		v := gossip.View{Expected: len(p.nodes), Leaving: n.leaves}
		for _, o := range p.nodes {
			if o != n && o.side == n.side {
				m := gossip.Member{Name: limit.NodeID(o.name), Address: o.name, State: gossip.Alive}
				if o.leaves {
					m.State = gossip.Leaving
				}
				v.Members = append(v.Members, m)
			}
		}
		n.engine.Driver().SetView(p.now, v)
	}
}

func (p *testPool) run(d limit.Span) {
	for end := p.now.Add(d); p.now < end; p.now = p.now.Add(step) {
		for _, n := range p.nodes {
			n.engine.Driver().Tick(p.now, n)
			if n.Store != nil && p.now >= n.stepAt {
				n.stepAt = p.now.Add(n.Step(p.t.Context()))
			}
		}
		for ; len(p.frames) > 0; p.frames = p.frames[1:] {
			p.frames[0]()
		}
	}
}

func pathOf(client int) string { return fmt.Sprint("/", client) }

func (n *testNode) spend(domain string, client int, cost limit.Amount) {
	var ans request.Answer
	n.engine.Decide(n.pool.now, &request.Request{Domain: domain, Cost: cost, HTTP: &request.HTTP{Path: pathOf(client)}}, &ans, nil)
}

// spend charges the first clients of domain a, at all enforcers in turn.
func (p *testPool) spend(clients int, cost limit.Amount) {
	for client := range clients {
		p.nodes[client%len(p.nodes)].spend("a", client, cost)
	}
	p.run(limit.Second)
}

func nameOf(domain string) policy.Name {
	return policy.Name{Namespace: "shop", Policy: domain, Limit: "yearly"}
}

func (n *testNode) used(domain string, client int) limit.Amount {
	_, reading, _ := n.engine.Inspector().Look(n.pool.now, nameOf(domain), []string{pathOf(client)})
	return quota - reading.Remaining
}

// used returns the highest count of a client at any enforcer.
func (p *testPool) used(domain string, client int) limit.Amount {
	most := slices.MaxFunc(p.nodes, func(a, b *testNode) int { return cmp.Compare(a.used(domain, client), b.used(domain, client)) })
	return most.used(domain, client)
}

// wantUsed checks the first clients of domain a.
func (p *testPool) wantUsed(when string, clients int, want limit.Amount) {
	p.t.Helper()
	for client := range clients {
		if got := p.used("a", client); got != want {
			p.t.Fatalf("%s: client %d has used %d tokens, want %d", when, client, got, want)
		}
	}
}
