package sim

import "github.com/sluice-dev/sluice/internal/limit"

// Node is the machine at one address, with a clock and a traffic counter. It can stall. It remains
// when the process on it (see World.Attach) crashes and another one starts.
type Node struct {
	world       *World
	address     string
	index       int
	receive     func(from string, frame []byte) // nil while no process runs
	incarnation uint64                          // number of calls of Attach
	group       int                             // from Split; 0 without a group
	broken      map[*Node]bool                  // receivers that Break has cut off
	resumes     limit.Instant                   // end of the last stall
	traffic     Traffic

	set    limit.Instant // time of the last SetClock
	offset limit.Span
	drift  float64
}

// Traffic counts the frames and bytes that a node has sent and received. Lost frames count as sent.
type Traffic struct{ FramesOut, BytesOut, FramesIn, BytesIn uint64 }

// Node returns the node at an address. It creates a missing one.
func (w *World) Node(address string) *Node {
	n := w.byAddr[address]
	if n == nil {
		n = &Node{world: w, address: address, index: len(w.nodes)}
		w.nodes = append(w.nodes, n)
		w.byAddr[address] = n
	}
	return n
}

// Reaches reports whether frames can get from n to another node. Split and Break may prevent it.
func (n *Node) Reaches(o *Node) bool { return n.group == o.group && !n.broken[o] }

// Traffic returns the counts so far.
func (n *Node) Traffic() Traffic { return n.traffic }

// Now returns the time of the node's clock.
func (n *Node) Now() limit.Instant {
	now := n.world.now
	if n.drift != 0 {
		now = now.Add(limit.Span(n.drift * float64(now.Sub(n.set))))
	}
	return now.Add(n.offset)
}

// SetClock sets the node's clock to the virtual time plus offset. From then on it gains drift
// seconds per second. The drift of a poor quartz clock is 100e-6.
func (n *Node) SetClock(offset limit.Span, drift float64) {
	n.set = n.world.now
	n.offset = offset
	n.drift = drift
}

// Pause stalls the node for d, as a suspended machine or a throttled container does. Frames and
// calls wait, and then run in their order. The clock continues.
func (n *Node) Pause(d limit.Span) { n.resumes = max(n.resumes, n.world.now.Add(d)) }

// Paused reports whether the node stalls, and until when.
func (n *Node) Paused() (until limit.Instant, paused bool) {
	return n.resumes, n.resumes > n.world.now
}

// After schedules a call of f on the node, after d by the node's clock. The call comes later if the
// node stalls, and never if its process crashes.
func (n *Node) After(d limit.Span, f func()) {
	n.world.push(n.world.now.Add(n.worldSpan(d)), call{run: f, node: n, incarnation: n.incarnation})
}

// Every calls f on the node after first, and then once per period of the node's clock. It ends when
// f returns false or the process crashes. Like a time.Ticker, it skips calls during a stall.
func (n *Node) Every(first, period limit.Span, f func() bool) {
	var call func()
	call = func() {
		if f() {
			n.After(period, call)
		}
	}
	n.After(first, call)
}

// worldSpan returns the virtual time in which the node's clock advances by d.
func (n *Node) worldSpan(d limit.Span) limit.Span {
	if n.drift == 0 {
		return d
	}
	return limit.Span(float64(d) / (1 + n.drift))
}
