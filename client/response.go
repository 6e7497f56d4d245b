package client

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// awaitedResponse collects the response to a request of Handler or an interceptor, for limits whose cost reads it.
type awaitedResponse struct {
	reads   *limitsv1.ResponseReads
	request *limitsv1.Request

	response Response
	usage    atomic.Pointer[Usage]
}

type awaitedKey struct{}

// ReportUsage tells the limits of a request what a language model has used for it. Call it in a handler behind Client.Handler
// or an interceptor, with the context of the request. The last call counts. Without one, a cost that reads usage.* is its estimate.
func ReportUsage(ctx context.Context, u Usage) {
	all, _ := ctx.Value(awaitedKey{}).([]*awaitedResponse)
	for _, a := range all {
		a.usage.Store(&u)
	}
}

// begin returns the context for the handler. If the handler panics, the response stays aborted.
func (a *awaitedResponse) begin(ctx context.Context) context.Context {
	a.response.Aborted = true
	outer, _ := ctx.Value(awaitedKey{}).([]*awaitedResponse) // a server may check several domains
	return context.WithValue(ctx, awaitedKey{}, append([]*awaitedResponse{a}, outer...))
}

// settlement returns nil for nil.
func (a *awaitedResponse) settlement() *limitsv1.ItemizedSettlement {
	if a == nil {
		return nil
	}
	s := &limitsv1.ItemizedSettlement{Response: a.response.message(a.reads.GetHeaders(), a.reads.GetTrailers()), Usage: a.usage.Load().message()}
	if a.reads.GetRequest() {
		s.Request = a.request
	}
	return s
}

// serveHTTP calls next, and notes its response if a limit needs it. The hold may be nil.
func (h *Hold) serveHTTP(next http.Handler, w http.ResponseWriter, r *http.Request) {
	if h == nil || h.awaited == nil {
		next.ServeHTTP(w, r)
		return
	}
	recorder := &statusRecorder{ResponseWriter: w, client: r.Context(), response: &h.awaited.response}
	next.ServeHTTP(recorder, r.WithContext(h.awaited.begin(r.Context())))
	recorder.note(http.StatusOK)
	if response := recorder.response; isWaiting(r.Context()) {
		response.Trailers = w.Header() // a handler sets its trailers in the map of the headers
		response.Aborted = false
	}
}

// isWaiting reports whether the client of a request still waits for the response. If a handler passes its deadline on to a
// gRPC call, that call can fail just before the context's own timer fires.
func isWaiting(client context.Context) bool {
	deadline, limited := client.Deadline()
	return client.Err() == nil && (!limited || time.Now().Before(deadline))
}

// statusRecorder notes the status and the headers of a response.
type statusRecorder struct {
	http.ResponseWriter
	client   context.Context // ends when the client leaves
	response *Response
	edit     func(http.Header) // changes the headers before they are sent; may be nil
}

// note keeps the first final status. After the client has left, a handler may answer anything, so the status stays unknown.
func (s *statusRecorder) note(code int) {
	final := code >= http.StatusOK || code == http.StatusSwitchingProtocols
	if final && s.response.Status == 0 && isWaiting(s.client) {
		if s.edit != nil {
			s.edit(s.Header())
		}
		s.response.Status = code
		s.response.Headers = s.Header().Clone()
	}
}

// WriteHeader implements http.ResponseWriter.
func (s *statusRecorder) WriteHeader(code int) {
	s.note(code)
	s.ResponseWriter.WriteHeader(code)
}

// Write implements http.ResponseWriter.
func (s *statusRecorder) Write(b []byte) (int, error) {
	s.note(http.StatusOK)
	return s.ResponseWriter.Write(b)
}

// FlushError serves http.ResponseController.
func (s *statusRecorder) FlushError() error {
	s.note(http.StatusOK)
	return http.NewResponseController(s.ResponseWriter).Flush()
}

// Flush implements http.Flusher.
func (s *statusRecorder) Flush() { _ = s.FlushError() }

// Hijack implements http.Hijacker.
func (s *statusRecorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffer, err := http.NewResponseController(s.ResponseWriter).Hijack()
	if err == nil {
		s.note(http.StatusSwitchingProtocols)
	}
	return conn, buffer, err
}

// Unwrap serves http.ResponseController.
func (s *statusRecorder) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// serveCall is serveHTTP for a gRPC call.
func (h *Hold) serveCall(ctx context.Context, next func(context.Context) error) error {
	if h == nil || h.awaited == nil {
		return next(ctx)
	}
	err := next(h.awaited.begin(ctx))
	if isWaiting(ctx) {
		h.awaited.response = Response{Status: http.StatusOK, Trailers: http.Header{"grpc-status": {strconv.Itoa(int(status.Code(err)))}}}
	}
	return err
}

// serveStream is serveCall for a stream.
func (h *Hold) serveStream(stream grpc.ServerStream, next func(grpc.ServerStream) error) error {
	if h == nil || h.awaited == nil {
		return next(stream)
	}
	var sent atomic.Bool
	err := h.serveCall(stream.Context(), func(ctx context.Context) error { return next(streamWith{stream, ctx, &sent}) })
	if sent.Load() { // its response has begun, even if the client has canceled it since
		h.awaited.response.Status = http.StatusOK
	}
	return err
}

// streamWith is a stream with another context.
type streamWith struct {
	grpc.ServerStream
	ctx  context.Context
	sent *atomic.Bool // a message
}

// SendMsg implements grpc.ServerStream.
func (s streamWith) SendMsg(m any) error {
	err := s.ServerStream.SendMsg(m)
	if err == nil {
		s.sent.Store(true)
	}
	return err
}

// Context implements grpc.ServerStream.
func (s streamWith) Context() context.Context { return s.ctx }
