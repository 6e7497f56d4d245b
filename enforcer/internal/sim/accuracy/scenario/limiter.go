package scenario

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// System is an algorithm that shares a limit between nodes. Engine, Exact, NaiveWindow and
// NaiveBucket return one.
type System interface {
	// MaxNodes returns the size of the largest pool that is practical to simulate.
	MaxNodes() int

	// KeepsLimit reports whether a single node never admits more than the whole limit. If so, a run
	// fails when a node does.
	KeepsLimit() bool

	// Boot starts one node.
	Boot(Identity) (Limiter, error)
}

// Maker returns the System for a scenario.
type Maker func(*Scenario) (System, error)

// Identity contains the values that a node needs to start.
type Identity struct {
	Name, Address string
	Born          limit.Instant // by the node's clock
	Secret        [16]byte      // random at each start
	Out           sim.Outbox
	Now           func() limit.Instant // the node's clock

	// Wake causes a call of Tick. Decide may call it.
	Wake func()
}

// Limiter is one node. All times are those of the node's clock.
type Limiter interface {
	// Decide charges a key for one request, and reports whether the request is admitted.
	Decide(now limit.Instant, key int) bool

	// Remaining returns the number of tokens that the node would still admit.
	Remaining(now limit.Instant, key int) limit.Amount

	// Tick does periodic work, and returns the time until the next call.
	Tick(now limit.Instant) limit.Span

	// Receive handles a frame.
	Receive(now limit.Instant, from string, frame []byte) error

	// SetView sets the members of the pool. The node must not change the list.
	SetView(now limit.Instant, v View)

	// Ready reports whether the node can receive requests.
	Ready() bool

	// Stop is the last call before a planned end of the node.
	Stop(now limit.Instant)

	// Entries returns the number of entries received so far. An entry is the part of a frame about
	// one counter.
	Entries() uint64

	// IsOwner reports whether the node owns a key. It returns false if the algorithm has no owners.
	IsOwner(key int) bool
}

// hashingLimiter is a Limiter that keeps only hashes of its keys. If it has started alone in a partition, it must take the pool's
// hash seed afterwards, and cannot convert its counters.
type hashingLimiter interface {
	// Clears returns how often the node has dropped its counters for that reason.
	Clears() uint64
}

// AsyncLimiter is a Limiter that may need an answer from another node to decide.
type AsyncLimiter interface {
	Limiter

	// DecideAsync is like Decide, but passes the result to done, perhaps later. After schedules a
	// call on the node.
	DecideAsync(key int, after func(limit.Span, func()), done func(admitted bool))
}

// State is the state of a member in the view of a node.
type State uint8

// The states of a member.
const (
	Absent State = iota // not a member
	Alive
	Leaving     // is about to stop, but still answers
	Unreachable // does not answer
)

// Member is a node in the view of another one.
type Member struct {
	Name, Address string
	State         State
}

// View is a node's view of the pool, including itself.
type View struct {
	Members  []Member
	Expected int // size that the pool should have: all nodes that have started and are not retired
}
