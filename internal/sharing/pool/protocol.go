package pool

import (
	"errors"

	"github.com/sluice-dev/sluice/internal/limit"
)

// ErrStranger means that a frame came from a node that is not in the view, from an earlier start of it, or
// with another hash seed. Such a frame has no effect. Views differ for a moment after each change, and the
// sender repeats what it needs.
var ErrStranger = errors.New("frame from a node that is not in the pool")

// Outbox sends frames.
type Outbox interface {
	// Send gives one frame to the network, which may lose it. It must not block, and must not keep the frame.
	Send(to string, frame []byte)
}

// Protocol is one node's side of a protocol between enforcers. It is a state machine without I/O. The
// engine calls one method at a time.
type Protocol interface {
	// SetView replaces the view of the pool.
	SetView(now limit.Instant, v *View)

	// Receive handles a frame from an address. Its answers may wait for Flush. An error means that the frame
	// had no effect: it is malformed, or the error is ErrStranger.
	Receive(now limit.Instant, from string, frame []byte, out Outbox) error

	// Tick does all work that is due, and returns the longest time until the next call.
	Tick(now limit.Instant, out Outbox) (next limit.Span)

	// Flush sends the messages that requests wait for.
	Flush(now limit.Instant, out Outbox)

	// HasWaiters reports whether requests may be waiting for frames, here or at another node. The driver
	// asks before each wait, so this must be cheap.
	HasWaiters(now limit.Instant) bool

	// Status describes the progress of joining and leaving.
	Status() Status
}

// Status is the progress of a Protocol with joining and leaving the pool.
type Status struct {
	Joined  bool // it has what it needs from its peers to answer requests
	Drained bool // its peers have all that they need from it, so the node may stop
}
