// Package sim simulates a network of nodes in one goroutine and in virtual time. The network can
// delay, lose, repeat and reorder frames, and it can be split. Nodes can stall and crash, and each
// has its own clock.
//
// The same script and seed always give the same run. So a seed reproduces a failure, and Trace
// shows whether two runs were equal.
//
// The package is fast enough for thousands of nodes and tens of millions of events. It reuses the
// memory of frames and calls.
package sim

import (
	"math/rand/v2"

	"github.com/sluice-dev/sluice/internal/limit"
)

// World is an event loop with a virtual clock and a network. It is not safe for concurrent use.
// Make one with New.
type World struct {
	now    limit.Instant
	queue  queue
	order  uint64 // number of events so far
	calls  slots[call]
	frames slots[frame]
	rand   *rand.Rand
	trace  uint64

	nodes  []*Node
	byAddr map[string]*Node
	taps   []*Tap

	// Link returns the properties of the network between two addresses. If nil, the network has no
	// loss and no delay.
	Link func(from, to string) Link

	// Backlog makes the network act like TCP. The frames that a Split or Break has stopped within this time before Heal
	// are not lost, but arrive late.
	Backlog limit.Span
	stopped []stoppedFrame // the oldest first

	// Frames and Bytes count what all nodes have sent, including lost frames.
	Frames, Bytes uint64

	// Lost counts the frames that links have dropped at random.
	Lost int
}

// New returns a World whose clock shows start.
func New(seed uint64, start limit.Instant) *World {
	return &World{now: start, rand: rand.New(rand.NewPCG(seed, 1)), byAddr: map[string]*Node{}}
}

// Now returns the virtual time. The clocks of nodes may differ from it.
func (w *World) Now() limit.Instant { return w.now }

// Rand returns the World's source of randomness. The network uses it for each frame. So a load that
// must be the same in different runs needs its own source.
func (w *World) Rand() *rand.Rand { return w.rand }

// At schedules a call of f at t, or now if t has passed. Events of the same instant run in the
// order in which they were scheduled. At does not allocate if f exists already.
func (w *World) At(t limit.Instant, f func()) { w.push(t, call{run: f}) }

// Every calls f at t and then once per period, until f returns false.
func (w *World) Every(t limit.Instant, period limit.Span, f func() bool) {
	var call func()
	call = func() {
		if f() {
			t = t.Add(period)
			w.At(t, call)
		}
	}
	w.At(t, call)
}

// Run advances the time by d, and runs all events in it.
func (w *World) Run(d limit.Span) {
	until := w.now.Add(d)
	for len(w.queue) > 0 && w.queue[0].at <= until {
		e := w.queue.pop()
		w.now = e.at
		if e.kind == frameArrives {
			w.deliver(e.slot)
		} else {
			w.call(e.slot)
		}
	}
	w.now = until
}

// call is a scheduled function call. If it belongs to a node, it waits while the node stalls, and
// never runs after the node has crashed.
type call struct {
	run         func()
	node        *Node  // nil for calls scheduled with World.At
	incarnation uint64 // of node, when the call was scheduled
}

func (w *World) push(t limit.Instant, c call) {
	w.queueAt(t, callDue, w.calls.put(c))
}

func (w *World) call(slot uint32) {
	c := *w.calls.at(slot)
	if n := c.node; n != nil {
		if c.incarnation != n.incarnation {
			w.calls.free(slot)
			return
		}
		if n.resumes > w.now {
			w.queueAt(n.resumes, callDue, slot)
			return
		}
		w.Note(uint64(n.index))
	}
	w.calls.free(slot)
	w.Note(uint64(w.now))
	c.run()
}
