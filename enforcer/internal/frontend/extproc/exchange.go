package extproc

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
)

// exchange follows an admitted request until its limits know enough of it and of the response.
type exchange struct {
	server *Server
	stream grpc.ServerStream
	w      *scratch
	open   *call.Exchange // nil if only the RateLimit headers are left to do
	bodies *call.Bodies   // nil unless a limit reads a body

	quotaHeaders bool // the hook asks for them
	needs        request.Needs
	sight        sight
	uploading    bool // more of the request's body will arrive
	response     request.Response
	undecided    bool // Envoy has not been sent the second decision yet
	ended        bool // the response has reached its end, or is a denial
	hasSlot      bool // of an enforced limit
	delaysStop   bool // the stream is counted in Server.awaitedStreams

	deliveries deliveries

	deadlines  deadlines
	extends    bool      // the hook accepts an extension of its timeout
	extendedAt time.Time // or when the exchange began

	// These describe the last answer.
	answeredKind kind
	answeredAt   time.Time
}

func (s *Server) newExchange(stream grpc.ServerStream, w *scratch, open *call.Exchange, h hook) *exchange {
	x := &exchange{server: s, stream: stream, w: w, open: open, bodies: open.Bodies(), quotaHeaders: h.quotaHeaders}
	x.deadlines.bodyTimeout = cmp.Or(h.bodyTimeout, defaultBodyTimeout)
	x.extends = h.bodyTimeout > 0
	x.extendedAt = time.Now()
	x.sight = x.sightOf(w.first.envoyMinor)
	x.uploading = x.bodies != nil && x.bodies.ReadsRequest() && x.sight == seesAll
	x.undecided = x.bodies.Awaited()
	x.readNeeds()
	x.awaitBodies()
	return x
}

func (x *exchange) readNeeds() {
	if x.open != nil {
		x.needs = x.open.Needs()
	}
	x.noteSlot()
	x.needs.Headers = x.needs.Headers || x.quotaHeaders && x.w.ans.Outcome == request.Admitted || quotafields.Replaces(&x.w.ans)
}

// follow answers messages until the limits are settled, the stream ends, or the server stops. If the stream ends
// without an error, Envoy continues the request on its own.
func (x *exchange) follow() error {
	defer x.allowStop()
	defer x.reportBodies()
	defer x.settle()
	if err := x.stream.SendMsg(x.admit()); err != nil {
		x.open.NoteRefusal()
		return err
	}
	x.noteAnswer(requestHeaders)
	arrivals := receiveAll(x.stream.Context(), &x.server.large, &x.deadlines)
	for !x.ended && (x.uploading || x.needsEnd() || x.needs.Headers && x.response.Headers == nil) {
		select {
		case <-x.stopSignal():
			if x.delaysStop || !x.mustFinish() {
				return x.stop()
			}
			x.delayStop()
		case a := <-arrivals:
			if a == nil {
				return x.fail(context.Canceled, false)
			}
			if err := x.answer(a); err != nil {
				return x.fail(err, !a.began.IsZero())
			}
		}
	}
	return nil
}

// fail ends the stream after an error. Owed means that Envoy has begun a message that has no answer.
func (x *exchange) fail(err error, owed bool) error {
	options := &x.server.options
	switch open := x.stream.Context().Err() == nil; {
	case open && errors.Is(err, errBacklog):
		options.Overloaded()
		return x.giveUp()
	case open && errors.Is(err, errUnreadable):
		options.Undecided(Unreadable)
		return x.giveUp()
	case x.undecided && owed:
		options.Undecided(Unanswered)
	case x.undecided:
		options.Undecided(Incomplete)
	}
	x.deliveries.closed = true
	return nil
}

// needsEnd reports whether the limits need more of the response than its headers.
func (x *exchange) needsEnd() bool { return x.needs.End || x.needs.Trailers || x.needs.Usage != "" }

// admit returns the answer to the request's headers, which asks for the parts that the limits need.
func (x *exchange) admit() *extprocv3.ProcessingResponse {
	var changes *extprocv3.CommonResponse
	if x.bodies.AsksForUsage() {
		headers := &extprocv3.HeaderMutation{}
		if x.bodies.ForbidsCompression() {
			headers = setHeaders([]quotafields.Field{{Name: "Accept-Encoding", Value: "identity"}})
		}
		headers.RemoveHeaders = x.bodies.RemovedHeaders()
		changes = &extprocv3.CommonResponse{HeaderMutation: headers}
	}
	r := reply(requestHeaders, changes)
	r.ModeOverride = x.mode(x.needs.Usage != "")
	return r
}

// mode returns the parts that Envoy shall send.
func (x *exchange) mode(responseBody bool) *filterv3.ProcessingMode {
	sends := func(needed bool) filterv3.ProcessingMode_HeaderSendMode {
		if needed {
			return filterv3.ProcessingMode_SEND
		}
		return filterv3.ProcessingMode_SKIP
	}
	streams := func(needed bool) filterv3.ProcessingMode_BodySendMode {
		if needed {
			return filterv3.ProcessingMode_STREAMED
		}
		return filterv3.ProcessingMode_NONE
	}
	m := &filterv3.ProcessingMode{
		RequestBodyMode: streams(x.uploading), RequestTrailerMode: sends(x.uploading),
		ResponseHeaderMode: sends(x.needs.Headers && x.sight != seesServer), ResponseBodyMode: streams(responseBody),
		// Envoy keeps the stream for trailers until the response has ended, even if it has none.
		ResponseTrailerMode: sends(x.needsEnd()),
	}
	if x.uploading && x.bodies.HoldsRequest() {
		m.RequestBodyMode = filterv3.ProcessingMode_BUFFERED
	}
	return m
}

// answer reads a message, and answers it. After the last message it settles first, so that the client's next request
// finds the real cost.
func (x *exchange) answer(a *arrival) error {
	defer a.release()
	r, err := x.read(a)
	if r == nil {
		return err
	}
	if x.ended || !x.needsEnd() && x.response.Headers != nil && !x.bodies.Awaited() {
		x.settle()
	}
	x.extendTimeout(a.kind)
	if err := cmp.Or(x.stream.Context().Err(), x.stream.SendMsg(r)); err != nil {
		return err
	}
	x.undecided = x.bodies.Awaited()
	x.noteAnswer(a.kind)
	return nil
}

// read returns the answer to a message, or nil if it needs none.
func (x *exchange) read(a *arrival) (r *extprocv3.ProcessingResponse, err error) {
	if a.err != nil {
		return nil, a.err
	}
	x.deliveries.add(&a.message, x.w.first.modes)
	r = reply(a.kind, nil)
	switch a.kind {
	case requestBody:
		if x.uploading {
			x.uploading = !a.end
			r, err = x.readBody(a)
		}
	case requestTrailers:
		if x.uploading {
			x.uploading = false
			if !x.goesOn(x.bodies.Trailers()) {
				r = x.deny()
			}
		}
	case responseHeaders:
		r = x.readHeaders(&a.message)
	case responseBody:
		if x.sight == seesServer && x.response.Headers == nil && len(a.body) > 0 { // an empty chunk comes first
			x.inferHandshake(a.body[0])
		}
		if x.bodies != nil {
			r, err = x.readBody(a)
		}
		x.ended = x.ended || a.end && err == nil
	case responseTrailers:
		x.ended = true
		x.response.Trailers = &a.headers
	case requestHeaders:
	default:
		r = nil // a later Envoy may send other messages
	}
	return r, err
}

// goesOn makes the second decision if it is due, and reports whether the request is still admitted.
func (x *exchange) goesOn(next call.Action) bool {
	if next != call.Decide {
		return next == call.Forward
	}
	began := time.Now()
	admitted := x.bodies.Decide()
	x.server.options.Observe(x.w.ans.Outcome.String(), time.Since(began))
	x.readNeeds()
	return admitted
}

// deny ends the request, and returns the message that ends it in Envoy. If the response has begun, Envoy resets it.
func (x *exchange) deny() *extprocv3.ProcessingResponse {
	x.ended = false // so it counts as aborted
	x.open.NoteRefusal()
	x.settle()
	x.ended = true
	return x.server.denial(x.w)
}

// readHeaders returns the answer to the response's headers, which adds the RateLimit headers.
func (x *exchange) readHeaders(m *message) *extprocv3.ProcessingResponse {
	h := &m.headers
	x.ended = m.end
	x.response.Headers = h
	x.response.Status, _ = strconv.Atoi(h.Get(":status")) // Envoy has checked it
	changesBody := false
	next := call.Forward
	if x.bodies != nil {
		changesBody, next = x.bodies.BeginResponse(x.response.Status, h)
	}
	if !x.goesOn(next) {
		return x.deny()
	}
	headers := x.w.setQuota(m.headers)
	if changesBody {
		headers.RemoveHeaders = append(headers.RemoveHeaders, "content-length")
	}
	r := reply(responseHeaders, &extprocv3.CommonResponse{HeaderMutation: headers})
	switch {
	case x.sight == seesLate:
		x.uploading = true
		r.ModeOverride = x.mode(true)
	case x.needs.Trailers && x.response.Status == http.StatusSwitchingProtocols:
		// A socket has no trailers, and asking for its messages can hang it, see sight.
		x.response.Trailers = request.Values{}
		x.needs.Trailers = false
	case x.needs.Trailers && !quotafields.IsGRPC(h.Get("content-type")):
		// This response may have no trailers. Then only its body shows whether it is complete.
		r.ModeOverride = x.mode(true)
	}
	return r
}

// settle ends the request for its limits. Only the first call has an effect.
func (x *exchange) settle() {
	if x.open == nil {
		return
	}
	// Without body and trailers, the end of a response looks like an abort. But then the costs have all that they read.
	x.response.Aborted = !x.ended && (x.response.Headers == nil || x.needs.Trailers || x.needs.Usage != "")
	x.bodies.Describe(&x.response)
	x.open.End(&x.response)
	x.open = nil
}
