package call

import "github.com/sluice-dev/sluice/internal/limit"

// This file recognizes a call that Envoy has sent on a connection that the model server was already closing. The server never
// reads such a call. Envoy reports it as "connection termination", like a crash during the work, so only the time tells them apart.

// maxCloseDelay is how long after a call a termination still counts as such a race. Larger: more work is free if a server
// crashes. Smaller: a slow network or a busy proxy makes clients pay for calls that were never read.
const maxCloseDelay = limit.Second

// delivery follows a request to the model server.
type delivery struct {
	sentAt     limit.Instant // when the latest part of the prompt was let through
	atOnce     bool          // the response has begun within maxCloseDelay
	terminated bool          // according to the front end
}

// noteSent records that the proxy may forward the request so far. So the time of an upload, a queue or a decision does not count.
func (b *Bodies) noteSent() {
	if b.Model != nil {
		b.delivery.sentAt = b.first.frontend.Runner.now()
	}
}

func (b *Bodies) noteResponse() {
	b.delivery.atOnce = b.Model != nil && b.first.frontend.Runner.now().Sub(b.delivery.sentAt) <= maxCloseDelay
}

// NoteTermination says that the server has closed its connection before any response. It is for a front end that knows
// Envoy's reason without reading the body. Call it before Describe. b may be nil.
func (b *Bodies) NoteTermination() {
	if b != nil {
		b.delivery.terminated = true
	}
}

// wasNeverRead reports whether the server has closed its connection too soon to have worked on the call.
func (b *Bodies) wasNeverRead() bool {
	return b.delivery.atOnce && (b.delivery.terminated || b.Model.Terminated())
}
