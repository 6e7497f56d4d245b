package call

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// simulatedPool is some engines with room for about 1,000 keys each, in virtual time.
type simulatedPool struct {
	*sim.World
	t      *testing.T
	nodes  []*engine.Engine
	frames int // received so far
}

func newSimulatedPool(t *testing.T, size int, snapshot *policy.Snapshot) *simulatedPool {
	return newSeededPool(t, 1, size, snapshot)
}

func newSeededPool(t *testing.T, seed uint64, size int, snapshot *policy.Snapshot) *simulatedPool {
	return newPoolAt(t, newYear, seed, size, snapshot)
}

// newYear is midnight on 1 January 2027 in UTC.
const newYear = limit.Instant(1_798_761_600 * limit.Second)

func newPoolAt(t *testing.T, start limit.Instant, seed uint64, size int, snapshot *policy.Snapshot) *simulatedPool {
	suite.WithoutRace(t, "a simulated pool has only one goroutine")
	p := &simulatedPool{World: sim.New(seed, start), t: t}
	p.Link = func(string, string) sim.Link { return sim.Link{Min: 100_000, Max: limit.Millisecond} }
	for range size {
		p.add(snapshot)
	}
	p.announce(4 * limit.Second)
	return p
}

// tickEvery makes the timers of all nodes more precise than the usual 5 ms.
func (p *simulatedPool) tickEvery(period limit.Span) {
	p.Every(p.Now(), period, func() bool {
		for i, e := range p.nodes {
			e.Driver().Tick(p.Now(), p.Outbox(fmt.Sprint(i)))
		}
		return true
	})
}

// add starts a node. Call announce afterwards.
func (p *simulatedPool) add(snapshot *policy.Snapshot) {
	name := fmt.Sprint(len(p.nodes))
	var due limit.Instant // of the next Tick
	wake := func() { due = 0 }
	e, err := engine.New(engine.Options{
		Node: limit.NodeID(name), Seed: match.Seed{byte(len(p.nodes))}, Incarnation: uint64(len(p.nodes)) + 1, Born: p.Now(),
		MaxKeys: 1000, Wake: wake, Hurry: wake,
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.nodes = append(p.nodes, e)
	out := p.Outbox(name)
	p.Attach(name, func(from string, frame []byte) {
		if !slices.Contains(p.nodes, e) { // it has crashed
			return
		}
		p.frames++
		wake()
		_ = e.Driver().Receive(p.Now(), from, frame, out) // a frame may come from a node with another view
		e.Driver().Flush(p.Now(), out)
	})
	e.Driver().SetPolicy(p.Now(), snapshot)
	p.Every(p.Now(), 5*limit.Millisecond, func() bool {
		if !slices.Contains(p.nodes, e) {
			return false
		}
		if p.Now() >= due {
			due = limit.Never
			next := p.Now().Add(e.Driver().Tick(p.Now(), out))
			due = min(due, next)
		}
		return true
	})
}

// announce makes the nodes see each other, and lets some time pass.
func (p *simulatedPool) announce(wait limit.Span) {
	for i := range p.nodes {
		p.announceTo(i)
	}
	p.Run(wait)
}

// announceTo makes one node see all others, of which some may be leaving.
func (p *simulatedPool) announceTo(node int, leaving ...int) {
	v := gossip.View{Expected: len(p.nodes), Leaving: slices.Contains(leaving, node)}
	for i := range p.nodes {
		state := gossip.Alive
		if slices.Contains(leaving, i) {
			state = gossip.Leaving
		}
		if name := fmt.Sprint(i); i != node {
			v.Members = append(v.Members, gossip.Member{Name: limit.NodeID(name), Address: name, State: state})
		}
	}
	p.nodes[node].Driver().SetView(p.Now(), v)
}

type polling struct{}

func (polling) Wake() {}

func (p *simulatedPool) run(op Operation) error {
	for {
		if pending, err := op.Step(p.Now(), polling{}); !pending {
			return err
		}
		p.Run(limit.Millisecond)
	}
}
