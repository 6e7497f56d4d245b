package simulated

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/checkpoint"
	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// node is a machine with a disk, and the enforcer on it. Its lifecycle follows Enforcer.Run.
type node struct {
	cluster *Cluster
	number  int
	address string
	machine *sim.Node
	clocks

	disk, saved *counts.MemoryDisk

	role    robustness.Role
	state   robustness.State
	starts  int
	process *process // nil while Down
	member  *member  // the same

	store       *counts.Store     // nil without storage
	checkpoints *checkpoint.Store // nil without checkpoints
}

func (n *node) name() limit.NodeID {
	if n.role == robustness.Guest { // each Envoy has a new name
		return limit.NodeID(fmt.Sprintf("guest-%d-%d", n.number, n.starts))
	}
	return limit.NodeID(fmt.Sprint("enforcer-", n.number))
}

const poll = limit.Span(lifecycle.PollInterval)

func (n *node) start(role robustness.Role) {
	c := n.cluster
	n.role = role
	n.state = robustness.Starting
	n.store = nil
	n.starts++
	var store *counts.Store
	var storedAt limit.Instant
	if c.script.Storage && role != robustness.Guest {
		store = counts.OpenMemory(n.disk, maxKeys, slog.New(slog.DiscardHandler))
		storedAt = store.Latest()
	}
	n.startClock(storedAt)
	o := engine.Options{Node: n.name(), MaxKeys: n.cluster.maxKeys, Born: n.now(), Guest: role == robustness.Guest}
	binary.BigEndian.PutUint64(o.Seed[:], c.random.Uint64())
	binary.BigEndian.PutUint64(o.Seed[8:], c.random.Uint64())
	if !c.script.OwnSeeds {
		o.ProposeCommonSeed(c.commonSeed())
	}
	if store != nil {
		store.Configure(&o, c.random.Uint64())
	}
	p := newProcess(n, o)
	n.process = p
	if store != nil {
		n.store = store
		store.Attach(p.now(), p.engine.Storage())
		store.ExpectPeers()
		var sleep limit.Span
		n.machine.Every(poll, poll, func() bool {
			sleep -= poll
			if sleep > 0 || n.member == nil {
				return true
			}
			if n.store.Step(p.now()) {
				store.Write(p.now())
			}
			sleep = store.NextStep(p.now(), poll)
			return true
		})
	}
	n.startCheckpoints()
	p.load(c.policy)
	n.withAgreedTime(n.join)
}

// join makes a starting node a member of the pool, and then ready.
func (n *node) join() {
	c := n.cluster
	p := n.process
	n.member = newMember(n, func(v membership.View) { p.engine.Driver().SetView(p.now(), lifecycle.EngineView(v)) })
	c.list(n)
	join := lifecycle.NewJoin(p.now())
	serving := slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return !o.serves() })
	n.machine.Every(poll, poll, func() bool {
		copying := join.AwaitsCopy(p.now(), lifecycle.Joining(p.engine.Driver(), slices.ContainsFunc(serving, (*node).serves)))
		mayOpen := n.state == robustness.Starting && (p.engine.Joined() || join.IsLate(p.now())) && n.checkpoints.Settled()
		if mayOpen && (n.store == nil || n.store.Start(p.now())) && !copying {
			n.setState(robustness.Ready)
		}
		return n.state == robustness.Starting
	})
}

// serves reports whether the node is a ready enforcer.
func (n *node) serves() bool { return n.role != robustness.Guest && n.state == robustness.Ready }

func (n *node) setState(s robustness.State) {
	n.state = s
	n.cluster.list(n)
}

// farewell is how long membership takes to tell the pool that a node has stopped.
const farewell = 300 * limit.Millisecond

// drainTime returns the default of a pool. With credits it is shorter: a cost may wait for all of it behind a hold whose receipt
// a crash has lost, and a run does not wait that long for a node.
func (c *Cluster) drainTime() limit.Span {
	if c.script.HasCredits() {
		return 15 * limit.Second
	}
	return 5 * limit.Minute
}

func (n *node) stop() {
	p := n.process
	n.setState(robustness.Stopping)
	n.machine.After(0, n.member.announceLeave)
	drained := p.now().Add(limit.Span(lifecycle.NoticeTime))
	leave := lifecycle.NewLeave(drained, p.now().Add(n.cluster.drainTime()))
	n.machine.Every(limit.Span(lifecycle.NoticeTime), poll, func() bool {
		p.drains = true
		for _, c := range slices.Clone(p.calls) {
			c.drain()
		}
		handOver := lifecycle.Leaving(p.engine.Driver(), slices.ContainsFunc(n.cluster.nodes, (*node).serves))
		handOver.Done = handOver.Done && len(p.calls) == 0
		if leave.Waits(p.now(), handOver) {
			return true
		}
		n.saveUnlessTaken(handOver.Done && handOver.OthersServe)
		n.member.leave()
		n.machine.After(farewell, func() {
			if n.store != nil {
				_ = n.store.Stop(p.now()) // a MemoryDisk has no errors
			}
			n.exit()
		})
		return false
	})
}

// exit ends the process. Its open calls get no answer.
func (n *node) exit() {
	for _, c := range slices.Clone(n.process.calls) {
		c.finish(robustness.NoAnswer)
	}
	n.cluster.world.Attach(n.address, nil)
	if n.state == robustness.Stopping {
		n.cluster.unlist(n)
	}
	n.process = nil
	n.member = nil
	n.setState(robustness.Down)
}
