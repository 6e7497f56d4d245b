package counts

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const quota = 1000

// The limits of a testPool. Only yearly has records.
var (
	yearly   = policy.Limit{Name: "all", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: quota, Per: "Year"}}
	local    = policy.Limit{Name: "all", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: quota, Per: "Year"}, Sharing: "Local"}
	minutely = policy.Limit{Name: "all", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: quota, Per: "1m"}}
)

// testPool runs enforcers with one limit in virtual time, on a network without delay.
type testPool struct {
	t       *testing.T
	now     limit.Instant
	limit   policy.Limit
	others  []policy.Limit // further limits of the policy
	nodes   []*testNode
	starts  uint64
	maxKeys int
	step    limit.Span // between two ticks
	frames  []func()
	choice  Choice
	tallies bool          // the enforcers count hits, as in place of envoyproxy/ratelimit
	common  match.Seed    // that all enforcers propose; zero: each has its own
	db      *testDatabase // nil: its disks are not in PostgreSQL
}

type testNode struct {
	*Store
	Engine *engine.Engine
	pool   *testPool
	name   string
	side   int           // nodes reach only those of the same side
	stepAt limit.Instant // see NextStep
	leaves bool
}

func newPool(t *testing.T, l policy.Limit) *testPool {
	if isNightly := suite.Length(false, true); !isNightly || suite.Selected() == suite.Test {
		suite.WithoutRace(t, "a simulated pool is slow, so only the nightly run of the suite integration has it")
	}
	return &testPool{t: t, now: start - start%limit.Instant(limit.Minute), limit: l, maxKeys: 1000, step: 10 * limit.Millisecond}
}

func (n *testNode) Send(to string, frame []byte) {
	p := n.pool
	frame = slices.Clone(frame)
	for _, o := range p.nodes {
		if o.name == to && o.side == n.side {
			p.frames = append(p.frames, func() { _ = o.Engine.Driver().Receive(p.now, n.name, frame, o) })
		}
	}
}

// launch starts an enforcer on a disk, and does not wait until it is ready.
func (p *testPool) launch(name string, d disk, side int) *testNode {
	p.starts++
	p.now = p.now.Add(limit.Millisecond)
	store := openDisk(d, 100)
	store.Choose(p.choice)
	o := engine.Options{Node: limit.NodeID(name), MaxKeys: p.maxKeys, Seed: match.Seed{byte(p.starts)}, Born: p.now, Tallies: p.tallies}
	if p.common != (match.Seed{}) {
		o.ProposeCommonSeed(p.common)
	}
	e := attach(store, o, p.starts*0x9e3779b97f4a7c15)
	n := &testNode{Store: store, Engine: e, pool: p, name: name, side: side}
	store.ExpectPeers()
	p.t.Cleanup(func() { _ = store.Close() })
	n.setLimit(p.limit)
	p.nodes = append(p.nodes, n)
	p.updateViews()
	return n
}

// boot is launch, and gives the pool the time to agree on its counts.
func (p *testPool) boot(name string, d disk) *testNode {
	p.t.Helper()
	n := p.launch(name, d, 0)
	p.run(5 * limit.Second)
	if !n.progress.started {
		p.t.Fatalf("%s is not ready", name)
	}
	return n
}

func (n *testNode) setLimit(l policy.Limit) {
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Generation: 1, Limits: append([]policy.Limit{l}, n.pool.others...),
	}}})
	if err != nil {
		n.pool.t.Fatal(err)
	}
	n.Engine.Driver().SetPolicy(n.pool.now, snapshot)
}

func (p *testPool) crash(some ...*testNode) {
	for _, n := range some {
		_ = n.Close() // releases the files, and writes nothing
	}
	p.nodes = slices.DeleteFunc(p.nodes, func(n *testNode) bool { return slices.Contains(some, n) })
	p.updateViews()
}

// stop ends enforcers together, as SIGTERM does.
func (p *testPool) stop(some ...*testNode) {
	for _, n := range some {
		n.leaves = true
	}
	p.updateViews()
	p.run(2 * limit.Second)
	p.crash(some...)
}

func (p *testPool) updateViews() {
	for _, n := range p.nodes {
		v := gossip.View{Leaving: n.leaves}
		for _, o := range p.nodes {
			if o != n && o.side == n.side {
				state := gossip.Alive
				if o.leaves {
					state = gossip.Leaving
				}
				v.Members = append(v.Members, gossip.Member{Name: limit.NodeID(o.name), Address: o.name, State: state})
			}
		}
		n.Engine.Driver().SetView(p.now, v)
	}
}

func (p *testPool) run(d limit.Span) {
	for end := p.now.Add(d); p.now < end; p.now = p.now.Add(p.step) {
		for _, n := range p.nodes {
			n.Engine.Driver().Tick(p.now, n)
			if n.Engine.Joined() {
				n.Start(p.now)
			}
			if p.now < n.stepAt {
				continue
			}
			if n.Step(p.now) {
				n.Write(p.now)
			}
			n.stepAt = p.now.Add(n.NextStep(p.now, p.step))
		}
		for ; len(p.frames) > 0; p.frames = p.frames[1:] {
			p.frames[0]()
		}
	}
}

// polling is the waiter of a caller that asks again anyway.
type polling struct{}

func (polling) Wake() {}

// spend charges a cost, and waits until it is stored. It returns the tokens that were left.
func (n *testNode) spend(cost limit.Amount) limit.Amount {
	var ans request.Answer
	for n.Engine.Decide(n.pool.now, &request.Request{Domain: "web", Cost: cost, HTTP: &request.HTTP{}}, &ans, &engine.Attempt{Waiter: polling{}}) {
		n.pool.run(10 * limit.Millisecond)
	}
	n.pool.run(limit.Second)
	return ans.Verdict.Remaining
}

func (n *testNode) wantUsed(when string, want limit.Amount) {
	n.pool.t.Helper()
	n.spend(0) // asks the owner
	if got := quota - n.spend(0); got != want {
		n.pool.t.Errorf("%s: %s counts %d tokens, want %d", when, n.name, got, want)
	}
}

// eachKind runs a test for counts with and without records.
func eachKind(t *testing.T, test func(*testing.T, *testPool)) {
	for i, l := range []policy.Limit{yearly, local} {
		t.Run([]string{recordsFile, countsFile}[i], func(t *testing.T) { test(t, newPool(t, l)) })
	}
}
