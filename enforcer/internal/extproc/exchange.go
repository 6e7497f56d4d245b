package extproc

import (
	"strconv"

	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"

	"github.com/sluice-dev/sluice/enforcer/internal/call"
	"github.com/sluice-dev/sluice/enforcer/internal/guard"
	"github.com/sluice-dev/sluice/enforcer/internal/modelusage"
	"github.com/sluice-dev/sluice/enforcer/quotafields"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// exchange follows an admitted request until its limits know enough of the response. It keeps no part of a body.
type exchange struct {
	stream grpc.ServerStream
	w      *scratch
	open   *call.Exchange // nil if only the RateLimit headers are left to do
	needs  request.Needs

	rewriter *modelusage.Rewriter // nil unless the request's body is being rewritten
	usage    *modelusage.Reader   // nil unless the response's body is being read
	response request.Response
	ended    bool // the response has reached its end
}

func newExchange(stream grpc.ServerStream, w *scratch, open *call.Exchange, quotaHeaders bool) *exchange {
	x := &exchange{stream: stream, w: w, open: open}
	if open != nil {
		x.needs = open.Needs()
	}
	x.needs.Headers = x.needs.Headers || x.needs.Trailers || x.needs.Usage != "" || quotaHeaders
	return x
}

// follow answers messages until the limits are settled, the stream ends, or stopping is closed. If the stream ends
// without an error, Envoy continues the request on its own.
func (x *exchange) follow(stopping <-chan struct{}) error {
	defer x.settle()
	if err := x.stream.SendMsg(x.admit()); err != nil {
		return err
	}
	messages := receiveAll(x.stream)
	for !x.ended && (x.needsEnd() || x.response.Headers == nil) {
		stop := stopping
		if x.rewriter != nil {
			stop = nil // a body that is only partly rewritten could be invalid
		}
		select {
		case <-stop:
			return nil
		case m, open := <-messages:
			if !open {
				return nil
			}
			if err := x.answer(m); err != nil {
				return err
			}
		}
	}
	return nil
}

// receiveAll delivers the messages of a stream, and closes the channel at its end. Only the return of the handler
// can interrupt RecvMsg, so RecvMsg needs a goroutine of its own.
func receiveAll(stream grpc.ServerStream) <-chan *message {
	messages := make(chan *message)
	go func() {
		defer guard.Recover()
		defer close(messages)
		for m := new(message); stream.RecvMsg(m) == nil; m = new(message) {
			select {
			case messages <- m:
			case <-stream.Context().Done():
				return
			}
		}
	}()
	return messages
}

// needsEnd reports whether the limits need more of the response than its headers.
func (x *exchange) needsEnd() bool { return x.needs.End || x.needs.Trailers || x.needs.Usage != "" }

// admit returns the answer to the request's headers, which asks for the parts that the limits need.
func (x *exchange) admit() *extprocv3.ProcessingResponse {
	var changes *extprocv3.CommonResponse
	if x.needs.Usage != "" {
		// Compression would hide the usage. Without the header, a server may choose any encoding.
		headers := setHeaders([]quotafields.Field{{Name: "Accept-Encoding", Value: "identity"}})
		if !x.w.first.end && modelusage.Rewrites(x.needs.Usage, x.w.http.Method, x.w.http.Path) {
			x.rewriter, headers.RemoveHeaders = modelusage.NewRewriter(), []string{"content-length"}
		}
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
	return &filterv3.ProcessingMode{
		RequestBodyMode: streams(x.rewriter != nil), RequestTrailerMode: sends(x.rewriter != nil),
		ResponseHeaderMode: sends(x.needs.Headers), ResponseBodyMode: streams(responseBody),
		// Envoy keeps the stream for trailers until the response has ended, even if it has none.
		ResponseTrailerMode: sends(x.needsEnd()),
	}
}

// answer reads a message, and answers it. After the last message it settles first, so that the client's next request
// finds the real cost.
func (x *exchange) answer(m *message) error {
	r := reply(m.kind, nil)
	switch m.kind {
	case requestBody, requestTrailers:
		r = x.rewrite(m)
	case responseHeaders:
		r = x.readHeaders(m)
	case responseBody:
		if x.ended = m.end; x.usage != nil {
			x.usage.Write(m.body)
		}
	case responseTrailers:
		x.ended, x.response.Trailers = true, &m.headers
	case requestHeaders:
	default:
		return nil // a later Envoy may send messages that need no answer
	}
	if x.ended || !x.needsEnd() && x.response.Headers != nil {
		x.settle()
	}
	return x.stream.SendMsg(r)
}

// rewrite returns the answer to a part of the request's body, or to its trailers.
func (x *exchange) rewrite(m *message) *extprocv3.ProcessingResponse {
	var changes *extprocv3.CommonResponse
	if x.rewriter != nil && m.kind == requestBody {
		body := &extprocv3.BodyMutation_Body{Body: x.rewriter.Append(nil, m.body)}
		changes = &extprocv3.CommonResponse{BodyMutation: &extprocv3.BodyMutation{Mutation: body}}
	}
	if m.end {
		x.rewriter = nil
	}
	return reply(m.kind, changes)
}

// readHeaders returns the answer to the response's headers, which adds the RateLimit headers.
func (x *exchange) readHeaders(m *message) *extprocv3.ProcessingResponse {
	h := &m.headers
	x.ended, x.response.Headers = m.end, h
	x.response.Status, _ = strconv.Atoi(h.Get(":status")) // Envoy has checked it
	if x.needs.Usage != "" {
		x.usage = modelusage.New(x.needs.Usage, h.Get("content-type"), h.Get("content-encoding"))
	}
	r := reply(responseHeaders, &extprocv3.CommonResponse{HeaderMutation: x.w.setQuota(m.headers)})
	if x.needs.Trailers && !quotafields.IsGRPC(h.Get("content-type")) {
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
	if x.usage != nil {
		x.response.Usage = x.usage.Usage()
	}
	// Without body and trailers, the end of a response looks like an abort. But then the costs have all that they read.
	x.response.Aborted = !x.ended && (x.response.Headers == nil || x.needs.Trailers || x.needs.Usage != "")
	x.open.End(&x.response)
	x.open = nil
}
