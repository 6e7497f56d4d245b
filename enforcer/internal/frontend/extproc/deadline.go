package extproc

import (
	"sync/atomic"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/protobuf/types/known/durationpb"
)

// This file makes sure that a chunk is read or refused before Envoy's message_timeout, after which its request may pass
// unchecked. Envoy has one timer for the request and one for the response. Each message restarts the timer of its
// direction, and each answer stops it, even if further chunks are waiting.

const (
	// defaultBodyTimeout applies if the filter does not declare its message_timeout, which may then be just 1 s.
	defaultBodyTimeout = 400 * time.Millisecond

	// maxBodyTimeout bounds how long a frozen Envoy can hold the room for large messages.
	maxBodyTimeout = 10 * time.Second

	// extendedTimeout is the max_message_timeout of a filter that declares its timeout. Envoy ignores a longer extension.
	extendedTimeout = 5 * time.Minute

	// maxDelay is how far a stream may fall behind. It must stay well below extendedTimeout.
	maxDelay = 2 * time.Minute
)

// bodyTimeoutFor returns how long a chunk may take until it is read. The rest of the timeout is for the decision, and for
// delays in Envoy, which the enforcer cannot see.
func bodyTimeoutFor(messageTimeout time.Duration) time.Duration {
	return min(messageTimeout/5*2, maxBodyTimeout)
}

// deadlines computes the deadlines of one stream. It is safe for concurrent use.
type deadlines struct {
	bodyTimeout time.Duration
	duplexSince atomic.Pointer[time.Time] // nil unless the client and the application may both be sending
}

// of returns the time by which a chunk must be read, given when Envoy's timer for it has started.
//
// If both sides may send, a message in the other direction can be waiting behind any number of chunks, whose answers do
// not stop its timer. So then all chunks of a backlog share one deadline.
func (d *deadlines) of(a *arrival, started time.Time) time.Time {
	if since := d.duplexSince.Load(); since != nil {
		started = later(a.behind, *since)
	}
	return started.Add(min(d.bodyTimeout, maxDelay-started.Sub(a.behind)))
}

// deadlineOf returns the time by which a chunk that has been received must be read.
func (x *exchange) deadlineOf(a *arrival) time.Time {
	if a.kind == x.answeredKind {
		return x.deadlines.of(a, later(a.began, x.answeredAt))
	}
	return x.deadlines.of(a, a.began)
}

// extendTimeout keeps a response from timing out behind the chunks of a slow upload. An application may respond at any
// time, so the extension is repeated. Envoy applies it only to timers that are running. Call it just before an answer,
// which stops the request's timer again.
func (x *exchange) extendTimeout(k kind) {
	if k != requestBody || !x.extends || time.Since(x.extendedAt) < x.deadlines.bodyTimeout/4 {
		return
	}
	x.extendedAt = time.Now()
	_ = x.stream.SendMsg(extension) // after an error, the answer fails too
}

var extension = &extprocv3.ProcessingResponse{OverrideMessageTimeout: durationpb.New(extendedTimeout)}

// noteAnswer updates the deadlines after an answer to Envoy.
func (x *exchange) noteAnswer(k kind) {
	x.answeredKind = k
	x.answeredAt = time.Now()
	responds := x.response.Headers != nil && x.bodies.AsksForUsage()
	duplex := x.uploading && (responds || x.bodies.MayRespond())
	switch since := &x.deadlines.duplexSince; {
	case duplex && since.Load() == nil:
		since.Store(new(x.answeredAt))
	case !duplex && k != requestBody: // the response may have waited behind the last chunk of the request
		since.Store(nil)
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
