package extproc

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/call"
)

// This file ends streams when the enforcer stops. Envoy never reopens a stream, so no other enforcer can take one over. A
// request whose stream has ended is charged like an aborted one, and loses its slots. An upload that a limit is checking cannot
// go on at all. So a stop awaits the streams with a slot, with such an upload, or with a cost that the response has yet to show.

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

// EndStreams ends the streams that are not awaited, now and in the future. They end without an error, so
// Envoy continues the responses in any failure mode. Requests that would escape a limit that way are ended, see call.Bodies.Stop.
func (s *Server) EndStreams() { s.endStreams.begin() }

// CloseOtherConnections closes the connections that have never had an awaited stream, whichever service they call.
func (s *Server) CloseOtherConnections() { s.closeOthers.begin() }

// AwaitedStreams returns the number of streams that delay a stop. Those without a slot count only after EndStreams.
func (s *Server) AwaitedStreams() int { return int(s.awaitedStreams.Load()) }

// EndAwaitedStreams denies the uploads and WebSockets. Streams with a slot end with an error, so Envoy cuts their responses
// unless it fails open. The other responses continue. All are charged like aborted ones.
func (s *Server) EndAwaitedStreams() { s.endAwaitedStreams.begin() }

// noteSlot makes the stream awaited once it has a slot of an enforced limit. Call it after each decision.
func (x *exchange) noteSlot() {
	if !x.hasSlot && x.open.HasEnforcedSlot() {
		x.hasSlot = true
		x.delayStop()
	}
}

// mustFinish reports whether the stream delays a stop even without a slot.
func (x *exchange) mustFinish() bool {
	cost := x.open.CostNeeds()
	awaitsCost := cost.Usage != "" || cost.Trailers && x.response.Trailers == nil || cost.Headers && x.response.Headers == nil
	return awaitsCost || x.bodies.ChecksUpload() || x.bodies.KeepsBytes()
}

func (x *exchange) delayStop() {
	if !x.delaysStop {
		x.delaysStop = true
		x.server.awaitedStreams.Add(1)
		watchProxy(x.stream.Context())
	}
}

// allowStop undoes delayStop at the end of the stream.
func (x *exchange) allowStop() {
	if x.delaysStop {
		x.server.awaitedStreams.Add(-1)
	}
}

// stopSignal returns the channel that is closed when the stream has to end, or to begin delaying the stop. It is nil while an
// end would damage a body.
func (x *exchange) stopSignal() <-chan struct{} {
	switch {
	case !x.delaysStop:
	case x.bodies.KeepsBytes():
		return nil
	case x.hasSlot, x.mustFinish():
		return x.server.endAwaitedStreams.due.Done()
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
