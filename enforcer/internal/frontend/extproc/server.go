// Package extproc answers Envoy's external processing filter (ext_proc). Envoy opens one gRPC stream for each
// request, and sends its headers. Most streams end with the decision. If a limit has a slot or a cost from the
// response, the stream lasts as long as the request, and Envoy is asked for the parts that the limits read.
package extproc

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/caller"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// decisionTimeout is how long a decision may wait for other enforcers. The hook's message_timeout
// is at least 1 s beyond the declared waits, and also covers retries and the gate. Larger: Envoy may give up
// first, and admit the request unchecked. Smaller: more requests are denied while the pool hands over counters.
const decisionTimeout = 400 * limit.Millisecond

// Options configure a Server.
type Options struct {
	Frontend *call.Frontend

	// Status returns the HTTP status of a denial. The default is quotafields.Status.
	Status func(*request.Answer) int

	// Callers decides who may use which Gateway and which domain. With nil, all callers may.
	Callers *caller.Frontend

	// NamesLimit reports whether denials name their limit in Envoy's dynamic metadata. It may be nil.
	NamesLimit func() bool

	// OmitXRateLimit leaves out the X-RateLimit-* headers.
	OmitXRateLimit bool

	// Observe is called with the outcome and the duration of each decision, without the time that the request has waited
	// its turn. A wrong hook has the outcome "invalid".
	Observe func(outcome string, took time.Duration)

	// Overloaded is called for each stream whose body cannot be read in time.
	Overloaded func()

	// Undecided is called for each stream that ends before Envoy has the decision about its request.
	Undecided func(reason string)

	// Report is called for each stream of a wrong hook, with the address of its proxy and the correction.
	Report func(proxy netip.Addr, correction string)

	// NoteBody is called for each limit that reads a body, if a stream shows whether its proxy sends that body.
	NoteBody func(proxy netip.Addr, limitID uint64, sent bool)
}

// These are the reasons why a stream ends without a decision. Envoy ends a stream in the same way after a timeout as when the client leaves.
const (
	Unanswered = "unanswered" // Envoy was waiting for an answer
	Incomplete = "incomplete" // the enforcer was waiting for more of the body
	Unreadable = "unreadable" // a message could not be decoded
)

// Server implements the service ExternalProcessor. Create one with New.
type Server struct {
	options Options
	rules   ruleCache
	scratch sync.Pool

	// Bodies take turns, so that few goroutines are ever busy with them. Headers need no turn, and so come first.
	reading queue
	large   queue // for the memory of large messages

	// These are the steps of a stop, see stop.go.
	endStreams, closeOthers, endAwaitedStreams step

	awaitedStreams atomic.Int64 // open streams that delay a stop
}

// scratch is the working memory of one request. It is reused unless the stream outlasts the decision.
type scratch struct {
	first  message
	req    request.Request
	ans    request.Answer
	http   request.HTTP
	query  canonical.Query
	tokens tokens
	fields quotafields.Writer

	metadata request.PerQuota[[]byte]
}

// New returns a Server.
func New(o Options) *Server {
	if o.Status == nil {
		o.Status = quotafields.Status
	}
	s := &Server{options: o, endStreams: newStep(), closeOthers: newStep(), endAwaitedStreams: newStep()}
	s.reading.free = runtime.GOMAXPROCS(0)
	s.large.free = largeAtOnce
	s.scratch.New = func() any { return &scratch{fields: quotafields.Writer{OmitXRateLimit: o.OmitXRateLimit}} }
	return s
}

// Register adds the service to a server from package rls, whose codec it needs. Create that server with Credentials.
func (s *Server) Register(g grpc.ServiceRegistrar) {
	d := extprocv3.ExternalProcessor_ServiceDesc
	process := d.Streams[0]
	process.Handler = func(_ any, stream grpc.ServerStream) error { return s.process(stream) }
	d.Streams = []grpc.StreamDesc{process}
	g.RegisterService(&d, nil)
}

var errNoHeaders = status.Error(codes.InvalidArgument,
	"processing_mode of the ext_proc filter: set request_header_mode: SEND, and remove observability_mode")

// process answers one stream.
func (s *Server) process(stream grpc.ServerStream) error {
	pingProxy(stream.Context())
	w := s.scratch.Get().(*scratch)
	h, err := s.receive(stream, w)
	if err != nil {
		s.scratch.Put(w)
		if errors.Is(err, io.EOF) { // the client has left
			return nil
		}
		if r, ok := errors.AsType[*caller.Refusal](err); ok && r.DeniesRequest() {
			return stream.SendMsg(refusal(r))
		}
		return err
	}
	began := time.Now()
	open := s.open(w)
	if !open.Bodies().Awaited() {
		s.options.Observe(w.ans.Outcome.String(), time.Since(began)-w.ans.Waited.Duration())
	}
	// A client that gives up in a queue does not indicate a timeout.
	if stream.Context().Err() != nil && (w.ans.Waited == 0 || w.ans.Waited >= limit.Span(h.maxWait)) {
		s.options.Undecided(Unanswered)
	}
	if open != nil || (h.quotaHeaders || quotafields.Replaces(&w.ans)) && w.ans.Outcome == request.Admitted {
		return s.newExchange(stream, w, open, h).follow()
	}
	defer s.scratch.Put(w)
	switch w.ans.Outcome {
	case request.Denied:
		return stream.SendMsg(s.denial(w))
	case request.Abandoned: // Envoy asks another enforcer, unless the client has left
		return maxwait.Stopping()
	default:
		return stream.SendMsg(admission)
	}
}

// open makes the first decision. A filter that streams each body may lack allow_mode_override, and then buffers none.
func (s *Server) open(w *scratch) *call.Exchange {
	if w.first.modes.request == streamedBody {
		return s.options.Frontend.OpenStreamed(&w.req, &w.ans)
	}
	return s.options.Frontend.Open(&w.req, &w.ans)
}

// denial returns the message for a denied request.
func (s *Server) denial(w *scratch) *extprocv3.ProcessingResponse {
	r := denial(&w.ans, s.options.Status(&w.ans), w.fields.Borrow(&w.ans), w.first.headers.Get("content-type"))
	if q := w.ans.Verdict.Quota; q != nil && s.options.NamesLimit != nil && s.options.NamesLimit() {
		r.ProtoReflect().SetUnknown(w.metadata.Of(q, encodedMetadata))
	}
	return r
}

var admission = reply(requestHeaders, nil)

// receive reads the request of an authorized caller into w.
func (s *Server) receive(stream grpc.ServerStream, w *scratch) (hook, error) {
	ctx := stream.Context()
	c := s.options.Callers.GRPC(ctx)
	if err := c.Identified(); err != nil {
		return hook{}, err
	}
	h, err := hookOf(ctx)
	if err != nil {
		return h, s.invalid(ctx, err)
	}
	m := &w.first
	if err := stream.RecvMsg(m); err != nil {
		s.options.Undecided(reasonOf(err))
		return h, err
	}
	if m.kind != requestHeaders || m.observes {
		return h, s.invalid(ctx, errNoHeaders)
	}
	received := m.headers.Received(clientOf(m, h.trustedHops))
	// A malformed escape is an error. The path then has it as plain text, and limits still apply.
	w.query, _ = received.Describe(&w.http)
	w.tokens = tokens{encoded: m.tokens}
	w.http.Principal = request.Principal(m.principal)
	w.http.Headers = &m.headers
	w.http.Query = &w.query
	w.http.JWT = &w.tokens
	w.http.Route = nil
	w.http.JSON = nil
	wait := limit.Span(h.maxWait)
	w.req = request.Request{Domain: h.domain, HTTP: &w.http, Cost: 1, MaxWait: wait, Patience: wait + decisionTimeout, Caller: ctx}
	w.req.Body = request.BodyFollows
	if m.end {
		w.req.Body = request.BodyAbsent
	}
	if h.gateway != "" {
		name := m.routeName[:min(len(m.routeName), maxRouteName)]
		w.http.Route = s.rules.of(s.options.Frontend.Route(h.gateway, name, w.http.Host, w.http.RawPath), m.rule)
		w.req.Domain = w.http.Route.Domain()
	} else if len(m.tokens) == 0 {
		w.http.JWT = nil // so that limits which read claims get a warning; for a Gateway, the manager knows better
	}
	_, err = c.Domain(w.req.Domain)
	return h, err
}

// reasonOf returns the reason for an error of RecvMsg.
func reasonOf(err error) string {
	if errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled {
		return Unanswered
	}
	return Unreadable
}

// invalid reports the error of a wrong hook, and returns it.
func (s *Server) invalid(ctx context.Context, err error) error {
	s.options.Observe("invalid", 0)
	s.options.Report(proxyOf(ctx), status.Convert(err).Message())
	return err
}

// proxyOf returns the address of the proxy that has opened a stream.
func proxyOf(ctx context.Context) (proxy netip.Addr) {
	if from, ok := peer.FromContext(ctx); ok {
		proxy, _ = canonical.Address(from.Addr.String())
	}
	return proxy
}
