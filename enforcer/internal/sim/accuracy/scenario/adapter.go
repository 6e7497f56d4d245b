package scenario

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// This file connects the simulation to the engine.

// Engine returns the project's engine with approximate sharing.
func Engine(s *Scenario) (System, error) {
	if !s.Limit.DefaultSharing {
		return newEngines(s, policy.Gossip.String())
	}
	e, err := newEngines(s, "")
	if err != nil {
		return nil, err
	}
	return askingEngines{e}, nil
}

// Exact returns the project's engine with exact sharing.
func Exact(s *Scenario) (System, error) {
	e, err := newEngines(s, policy.Exact.String())
	if err != nil {
		return nil, err
	}
	return exactEngines{e}, nil
}

func newEngines(s *Scenario, sharing string) (*engines, error) {
	p := policy.Policy{
		Namespace: "sim", Name: "sim", Domain: "sim", Generation: 1,
		Limits: []policy.Limit{{
			Name: "limit", Key: []string{"request.headers['x-api-key']"}, Algorithm: s.Limit.algorithm(),
			Rate: policy.Rate{Requests: s.Limit.Requests, Per: per(s.Limit.Per)}, Burst: s.Limit.Burst,
			Sharing: sharing, Refunds: policy.RefundsDeny, // as in a pool with the default protection
		}},
	}
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "sim", Policies: []policy.Policy{p}})
	if err != nil {
		return nil, err
	}
	e := &engines{snapshot: snapshot}
	for key := range s.Keys {
		e.requests = append(e.requests, newRequest(key, s.Cost))
		e.queries = append(e.queries, newRequest(key, 0))
	}
	return e, nil
}

// engines contains the constant data that all nodes of a run share.
type engines struct {
	snapshot *policy.Snapshot
	requests []*request.Request // by key
	queries  []*request.Request // the same without a cost
}

// newRequest returns a request of a client.
func newRequest(key int, cost limit.Amount) *request.Request {
	return &request.Request{
		Domain: "sim", Cost: cost,
		HTTP: &request.HTTP{Method: "GET", Path: "/", Headers: client(fmt.Sprint("client-", key))},
	}
}

// client contains the headers of a request. Each header has the same value.
type client string

func (c client) Get(string) string { return string(c) }

// per returns a time in the format of a policy.
func per(d limit.Span) string {
	if d%limit.Second == 0 {
		return d.Duration().String()
	}
	return fmt.Sprintf("%dms", d.Duration()/time.Millisecond)
}

func (*engines) MaxNodes() int { return 1000 }

func (*engines) KeepsLimit() bool { return true }

func (e *engines) Boot(id Identity) (Limiter, error) {
	node, err := engine.New(engine.Options{
		Node: limit.NodeID(id.Name), MaxKeys: max(1024, 4*len(e.requests)),
		Seed: match.Seed(id.Secret), Born: id.Born, Wake: id.Wake, Hurry: id.Wake,
	})
	if err != nil {
		return nil, err
	}
	node.Driver().SetPolicy(id.Born, e.snapshot)
	return &engineNode{engines: e, engine: node, name: id.Name, out: id.Out, wake: id.Wake}, nil
}

// engineNode is a Limiter with an Engine.
type engineNode struct {
	*engines
	engine *engine.Engine
	name   string
	out    sim.Outbox
	answer request.Answer
	wake   func()
	tickAt limit.Instant // of the next Tick
}

func (n *engineNode) Decide(now limit.Instant, key int) bool {
	n.engine.Decide(now, n.requests[key], &n.answer, nil)
	return n.answer.Outcome == request.Admitted
}

func (n *engineNode) Remaining(now limit.Instant, key int) limit.Amount {
	n.engine.Decide(now, n.queries[key], &n.answer, nil)
	return n.answer.Verdict.Remaining
}

func (n *engineNode) Tick(now limit.Instant) limit.Span {
	next := n.engine.Driver().Tick(now, n.out)
	n.tickAt = now.Add(next)
	return next
}

func (n *engineNode) Receive(now limit.Instant, from string, frame []byte) error {
	err := n.engine.Driver().Receive(now, from, frame, n.out)
	n.engine.Driver().Flush(now, n.out)
	if n.tickAt.Sub(now) > gossip.Interval { // as the driver of package transport does
		n.wake()
	}
	if errors.Is(err, gossip.ErrStranger) {
		return nil // the sender has noticed this new node before this node has noticed the sender
	}
	return err
}

func (n *engineNode) SetView(now limit.Instant, v View) {
	view := gossip.View{Expected: v.Expected}
	for _, m := range v.Members {
		if m.Name == n.name {
			view.Leaving = m.State == Leaving
			continue
		}
		view.Members = append(view.Members, gossip.Member{Name: limit.NodeID(m.Name), Address: m.Address, State: stateOf[m.State]})
	}
	n.engine.Driver().SetView(now, view)
}

var stateOf = map[State]gossip.MemberState{Alive: gossip.Alive, Leaving: gossip.Leaving, Unreachable: gossip.Unreachable}

func (n *engineNode) Ready() bool { return n.engine.Joined() }

// Stop sends the last reports.
func (n *engineNode) Stop(now limit.Instant) { n.Tick(now) }

func (n *engineNode) Entries() uint64 { return n.engine.Inspector().Report().Gossip.Entries }

// Clears implements hashingLimiter.
func (n *engineNode) Clears() uint64 {
	_, clears := n.engine.Storage().Keys()
	return clears
}

// IsOwner ignores the key: scenarios that use it have only one.
func (n *engineNode) IsOwner(int) bool { return n.engine.Inspector().Report().Gossip.Homes > 0 }
