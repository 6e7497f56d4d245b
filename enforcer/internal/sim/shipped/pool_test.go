package shipped

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// node is an engine in virtual time. Like a real enforcer, it ticks only when the engine asks for it.
type node struct {
	*sim.Node
	t      *testing.T
	engine *engine.Engine
	runner *call.Runner
	out    sim.Outbox
	tickAt limit.Instant
}

// startPool starts nodes that see each other. They need a few seconds to join.
func startPool(t *testing.T, world *sim.World, size int, snapshot *policy.Snapshot) (nodes []*node) {
	name := func(i int) string { return fmt.Sprintf("%d-of-%d", i+1, size) }
	for i := range size {
		view := gossip.View{Expected: size}
		for j := range size {
			if j != i {
				view.Members = append(view.Members, gossip.Member{Name: limit.NodeID(name(j)), Address: name(j), State: gossip.Alive})
			}
		}
		n := startNode(t, world, name(i))
		n.engine.Driver().SetPolicy(n.Now(), snapshot)
		n.engine.Driver().SetView(n.Now(), view)
		nodes = append(nodes, n)
	}
	return nodes
}

func startNode(t *testing.T, world *sim.World, name string) *node {
	n := &node{Node: world.Node(name), t: t, runner: call.NewRunner(world.Now), out: world.Outbox(name), tickAt: limit.Never}
	world.Attach(name, n.receive)
	var err error
	n.engine, err = engine.New(engine.Options{
		Node: limit.NodeID(name), Seed: match.Seed{name[0], byte(world.Rand().Uint32())}, Born: n.Now(), MaxKeys: 10_000,
		Wake:  func() { n.tickWithin(gossip.Urgent / 4) },
		Hurry: func() { n.After(0, n.flush) },
	})
	if err != nil {
		t.Fatal(err)
	}
	n.tickWithin(0)
	return n
}

func (n *node) receive(from string, frame []byte) {
	if err := n.engine.Driver().Receive(n.Now(), from, frame, n.out); err != nil {
		n.t.Fatal(err)
	}
	if n.tickAt.Sub(n.Now()) > gossip.Interval {
		n.tickWithin(0)
	}
	n.flush()
}

func (n *node) flush() { n.engine.Driver().Flush(n.Now(), n.out) }

func (n *node) tickWithin(d limit.Span) {
	at := n.Now().Add(d)
	if at >= n.tickAt {
		return
	}
	n.tickAt = at
	n.After(d, func() {
		if n.tickAt == at {
			n.tickAt = limit.Never
			n.tickWithin(max(gossip.Urgent/4, n.engine.Driver().Tick(n.Now(), n.out)))
		}
	})
}

// run starts an operation, and calls done when it has ended.
func (n *node) run(op call.Operation, done func()) {
	c := &openCall{Call: call.Call{Operation: op}, node: n, done: done}
	c.step()
}

// openCall steps an operation after each wake-up and timeout.
type openCall struct {
	call.Call
	node *node
	done func() // nil after the end
}

// Wake implements call.Waiter.
func (c *openCall) Wake() { c.node.After(0, c.step) }

func (c *openCall) step() {
	if c.done == nil {
		return
	}
	switch pending, err := c.node.runner.Step(&c.Call, c); {
	case err != nil:
		c.node.t.Fatal(err)
	case pending:
		c.node.After(limit.Span(c.node.runner.Timeout(&c.Call)), c.step)
	default:
		c.done()
		c.done = nil
	}
}
