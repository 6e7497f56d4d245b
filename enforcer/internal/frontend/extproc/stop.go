package extproc

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/call"
)

// This file ends streams when the enforcer stops. Envoy never reopens a stream, so no other enforcer can take one over. A
// request whose stream has ended is charged like an aborted one, and loses its slots. So streams with a slot end last.

// errDrained leaves it to Envoy's failure_mode_allow whether a request goes on without its slot.
var errDrained = status.Error(codes.Unavailable, "this enforcer has stopped before the end of a request with a slot")

// step is one step of a stop. Its context ends when it is due.
type step struct {
	due   context.Context
	begin context.CancelFunc
}

func newStep() step {
	due, begin := context.WithCancel(context.Background())
	return step{due, begin}
}

// EndStreams ends the streams without a slot of an enforced limit, now and in the future. They end without an error, so
// Envoy continues the responses in any failure mode. Requests that would escape a limit that way are ended, see call.Bodies.Stop.
func (s *Server) EndStreams() { s.endStreams.begin() }

// CloseOtherConnections closes the connections that have never had a stream with such a slot, whichever service they call.
func (s *Server) CloseOtherConnections() { s.closeOthers.begin() }

// SlotStreams returns the number of open streams with a slot of an enforced limit.
func (s *Server) SlotStreams() int { return int(s.slotStreams.Load()) }

// EndSlotStreams ends those streams with an error. Envoy then cuts their responses, unless it fails open.
func (s *Server) EndSlotStreams() { s.endSlotStreams.begin() }

// noteSlot counts the stream once it has a slot of an enforced limit. Call it after each decision.
func (x *exchange) noteSlot() {
	if x.hasSlot || !x.open.HasEnforcedSlot() {
		return
	}
	x.hasSlot = true
	x.server.slotStreams.Add(1)
	watchProxy(x.stream.Context())
}

// forgetSlot undoes noteSlot at the end of the stream.
func (x *exchange) forgetSlot() {
	if x.hasSlot {
		x.server.slotStreams.Add(-1)
	}
}

// stopSignal returns the channel that is closed when the stream has to end. It is nil while an end would damage a body.
func (x *exchange) stopSignal() <-chan struct{} {
	switch {
	case x.bodies.KeepsBytes():
		return nil
	case x.hasSlot:
		return x.server.endSlotStreams.due.Done()
	}
	return x.server.endStreams.due.Done()
}

// stop ends the stream before the end of its request.
func (x *exchange) stop() error {
	switch {
	case x.bodies.Stop() == call.Deny:
		return x.stream.SendMsg(x.deny())
	case x.hasSlot:
		return errDrained
	}
	return nil
}
