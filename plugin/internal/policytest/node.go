package policytest

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

const (
	// warmUp is how long the node runs before the first request. By then it has joined its pool and owns all counters.
	warmUp = 10 * limit.Second

	// maxIdle is how long a node with FairShare ticks on time after a request. By then, no client is active any more.
	maxIdle = 10 * limit.Second

	// maxEvents bounds the ticks and renewals of a test, so that it cannot run for minutes.
	maxEvents = 500_000
)

var errTooManyEvents = errors.New("the test takes too long to simulate: shorten response.after, maxWait or every, or lower repeat")

// node is the only enforcer of its pool, with a virtual clock. It is not safe for concurrent use.
type node struct {
	engine   *engine.Engine
	frontend *call.Frontend

	now       limit.Instant
	tickAt    limit.Instant
	busyUntil limit.Instant // ticks are on time until then; later ones only free memory, so the clock may jump
	fairShare bool
	events    int

	inFlight []*exchange // ordered by their ends
	renewAt  limit.Instant

	woken    bool        // the pending request should be stepped again
	noTimers atomic.Bool // always set: it stops the renewals that a front end starts in real time
	limited  bool        // a limit has applied to some request
}

// newNode returns a node that is ready at start. Its hash seed is constant, so a test always has the same result.
func newNode(snapshot *policy.Snapshot, start limit.Instant) (*node, error) {
	born := start.Add(-warmUp)
	n := &node{now: born, tickAt: born, busyUntil: start}
	n.noTimers.Store(true)
	tickSoon := func() { n.tickAt = min(n.tickAt, n.now) }
	var err error
	if n.engine, err = engine.New(engine.Options{Node: "test", Seed: match.Seed{1}, Born: born, Wake: tickSoon, Hurry: tickSoon}); err != nil {
		return nil, err
	}
	n.engine.Driver().SetView(born, gossip.View{})
	n.engine.Driver().SetPolicy(born, snapshot)
	n.frontend = &call.Frontend{
		Engine: n.engine, Runner: call.NewRunner(func() limit.Instant { return n.now }), Record: func(*request.Request, *request.Answer) {},
	}
	n.fairShare = slices.ContainsFunc(snapshot.Meters, func(m policy.Meter) bool { return m.Fair != nil })
	return n, n.advance(start)
}

// close ends the requests in flight, which stops their timers.
func (n *node) close() {
	for _, x := range n.inFlight {
		x.respond()
	}
}

// Wake implements call.Waiter.
func (n *node) Wake() { n.woken = true }

// noPeers is the network of a node without peers.
type noPeers struct{}

func (noPeers) Send(string, []byte) {}

// advance moves the clock to a time.
func (n *node) advance(to limit.Instant) (err error) {
	for n.now < to && err == nil {
		err = n.nextEvent(to, n.now < n.busyUntil)
	}
	return err
}

// nextEvent moves the clock to the next response, renewal or tick, but at most to a time. It does all that is due then.
func (n *node) nextEvent(to limit.Instant, ticksOnTime bool) error {
	if len(n.inFlight) > 0 {
		to = min(to, n.inFlight[0].end, n.renewAt)
	}
	if ticksOnTime {
		to = min(to, n.tickAt)
	}
	snapshot := n.engine.Snapshot()
	n.now = max(n.now, min(to, snapshot.NextEnd))
	if later := snapshot.At(n.now); later != snapshot {
		n.engine.Driver().SetPolicy(n.now, later)
	}
	for len(n.inFlight) > 0 && n.inFlight[0].end <= n.now {
		n.inFlight[0].respond()
		n.inFlight = n.inFlight[1:]
	}
	if n.renewAt <= n.now {
		n.renewAt = n.now.Add(limit.Hour)
		for _, x := range n.inFlight {
			n.renew(x)
		}
	}
	if n.tickAt <= n.now {
		n.tickAt = n.now.Add(max(limit.Millisecond, n.engine.Driver().Tick(n.now, noPeers{})))
	}
	n.events++
	if n.events > maxEvents {
		return errTooManyEvents
	}
	return nil
}

// keep leaves a request in flight until its end. Like a proxy, the node renews its slots and reservations until then.
func (n *node) keep(x *exchange) {
	at, _ := slices.BinarySearchFunc(n.inFlight, x, func(other, x *exchange) int {
		if other.end <= x.end { // equal ends keep their order
			return -1
		}
		return 1
	})
	n.inFlight = slices.Insert(n.inFlight, at, x)
	n.renew(x)
}

func (n *node) renew(x *exchange) {
	n.renewAt = min(n.renewAt, n.now.Add(min(x.inline.Exchange().Renew(), limit.Hour)))
	n.events++
}

// await steps a call until it has ended, and lets time pass while it is pending.
func (n *node) await(c *call.Call, step func() (pending bool)) error {
	for {
		n.woken = false
		if !step() {
			return nil
		}
		for again := true; again; again = !n.woken && n.frontend.Runner.Timeout(c) > 0 {
			if err := n.nextEvent(n.now.Add(limit.Span(n.frontend.Runner.Timeout(c))), true); err != nil {
				return err
			}
		}
	}
}

// run runs an operation to its end, and returns its error.
func (n *node) run(op call.Operation) (err error) {
	c := &call.Call{Operation: op}
	waitErr := n.await(c, func() (pending bool) {
		pending, err = n.frontend.Runner.Step(c, n)
		return pending
	})
	return errors.Join(waitErr, err)
}
