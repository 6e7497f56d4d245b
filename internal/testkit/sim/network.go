package sim

import (
	"bytes"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Link contains the properties of one direction of a network link.
type Link struct {
	Loss, Repeat float64    // probabilities, 0 to 1
	Min, Max     limit.Span // range of the delay, distributed uniformly
}

// frame is a frame that has been sent and has not arrived yet.
type frame struct {
	from, to *Node
	data     []byte
}

// stoppedFrame is a frame in World.Backlog.
type stoppedFrame struct {
	frame
	sentAt limit.Instant
}

// retransmission is how long after Heal the backlog arrives. It is the shortest timeout of Linux's TCP.
const retransmission = 200 * limit.Millisecond

// Attach starts a process at an address. Receive gets the frames to the address. A process that ran
// there before has crashed, and its scheduled calls (Node.After, Node.Every) never run. If receive
// is nil, there is no new process, and all frames to the address are lost.
//
// The frame is valid during the call of receive only. Afterwards it is overwritten.
func (w *World) Attach(address string, receive func(from string, frame []byte)) {
	n := w.Node(address)
	n.receive = receive
	n.resumes = 0
	n.incarnation++
}

// Split splits the network into groups of addresses. Frames between groups are lost, except those
// sent before. All addresses without a group form another one.
func (w *World) Split(groups ...[]string) {
	for _, n := range w.nodes {
		n.group = 0
	}
	for i, group := range groups {
		for _, address := range group {
			w.Node(address).group = i + 1
		}
	}
}

// Break breaks the link from one address to another. Frames sent from now on are lost.
func (w *World) Break(from, to string) {
	n := w.Node(from)
	if n.broken == nil {
		n.broken = map[*Node]bool{}
	}
	n.broken[w.Node(to)] = true
}

// Heal ends the effects of Split and Break.
func (w *World) Heal() {
	for _, n := range w.nodes {
		n.group = 0
		n.broken = nil
	}
	w.trimBacklog()
	for _, f := range w.stopped {
		w.travel(f.from, f.to, f.data, retransmission)
	}
	w.stopped = nil
}

func (w *World) trimBacklog() {
	for len(w.stopped) > 0 && w.now.Sub(w.stopped[0].sentAt) > w.Backlog {
		w.stopped = w.stopped[1:]
	}
}

// Outbox sends frames from one address. It implements gossip.Outbox.
type Outbox struct{ node *Node }

// Outbox returns the Outbox of an address.
func (w *World) Outbox(from string) Outbox { return Outbox{w.Node(from)} }

// Send sends a copy of data.
func (o Outbox) Send(to string, data []byte) {
	from := o.node
	w := from.world
	w.Frames++
	w.Bytes += uint64(len(data))
	from.traffic.FramesOut++
	from.traffic.BytesOut += uint64(len(data))
	dest := w.Node(to)
	if w.intercept(from, dest, data) {
		return
	}
	if w.Backlog > 0 && !from.Reaches(dest) {
		w.trimBacklog()
		w.stopped = append(w.stopped, stoppedFrame{frame{from, dest, bytes.Clone(data)}, w.now})
	}
	var link Link
	if w.Link != nil {
		link = w.Link(from.address, to)
	}
	for {
		if w.rand.Float64() >= link.Loss {
			delay := link.Min
			if link.Max > link.Min {
				delay += limit.Span(w.rand.Int64N(int64(link.Max - link.Min)))
			}
			if from.Reaches(dest) {
				w.travel(from, dest, data, delay)
			}
		} else {
			w.Lost++
		}
		if w.rand.Float64() >= link.Repeat {
			return
		}
	}
}

// travel schedules the arrival of a copy of data.
func (w *World) travel(from, to *Node, data []byte, delay limit.Span) {
	var slot uint32
	if n := len(w.frames.unused); n > 0 {
		slot = w.frames.unused[n-1]
		w.frames.unused = w.frames.unused[:n-1]
	} else {
		slot = w.frames.put(frame{})
	}
	f := w.frames.at(slot)
	f.from = from
	f.to = to
	f.data = append(f.data[:0], data...)
	w.queueAt(w.now.Add(delay), frameArrives, slot)
}

func (w *World) deliver(slot uint32) {
	f := *w.frames.at(slot)
	to := f.to
	if to.resumes > w.now {
		w.queueAt(to.resumes, frameArrives, slot)
		return
	}
	if to.receive != nil {
		to.traffic.FramesIn++
		to.traffic.BytesIn += uint64(len(f.data))
		w.Note(uint64(w.now))
		w.Note(uint64(f.from.index)<<32 | uint64(to.index))
		w.noteBytes(f.data)
		to.receive(f.from.address, f.data)
	}
	clear(f.data) // so that tests fail if a receiver keeps the frame
	w.frames.free(slot)
}
