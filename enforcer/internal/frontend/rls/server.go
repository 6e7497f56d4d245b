// Package rls implements the Envoy rate limit protocol, version 3. It translates each call into a
// request.Request, lets a Decider decide it, and translates the answer.
package rls

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// DefaultMaxConnectionAge is the default of Options.MaxConnectionAge. HTTP/2 clients keep a
// connection, so they would never use new enforcers.
const DefaultMaxConnectionAge = 5 * time.Minute

// maxMessage is the maximum size of a call in bytes. Envoy admits a request if its call is
// rejected, so no client may be able to exceed it: a header of 60 KiB, Envoy's default maximum,
// fits in each of 256 descriptors.
const maxMessage = 16 << 20

// These are the flow control windows of HTTP/2 in bytes. A larger call still fits: gRPC extends the window of a
// stream while it reads a message.
//
// Envoy sends all that one stream may send before it turns to the next. With a larger window for streams, or a smaller one
// for connections, large bodies would keep the messages of other requests waiting in Envoy until they time out.
const (
	streamWindow     = 64 << 10
	connectionWindow = 16 << 20
)

// handshakeTime is how long a new connection may take for the TLS handshake and the preface of
// HTTP/2. Clients send them at once.
const handshakeTime = 5 * time.Second

// workers is the number of goroutines that answer calls. When all are busy, a call gets a new
// one.
const workers = 128

// Decider decides requests. It must be safe for concurrent use, and must not keep its arguments.
type Decider interface {
	Decide(req *request.Request, ans *request.Answer)
}

// Authorizer decides who may use which domain. It must be safe for concurrent use. Its errors have a gRPC
// status: Unauthenticated, PermissionDenied or Unavailable. If an error has a method DeniesRequest that returns true,
// Envoy gets OVER_LIMIT instead.
type Authorizer interface {
	// AuthorizeGRPC returns an error unless the caller of a gRPC call may use a domain.
	AuthorizeGRPC(ctx context.Context, domain string) error

	// AuthorizeDomain does the same for a call in JSON. The Server does not use the namespace.
	AuthorizeDomain(r *http.Request, domain string) (namespace string, err error)
}

// Options configure a Server.
type Options struct {
	// Decider is required, unless Service answers the calls in its place.
	Decider Decider
	Service rlsv3.RateLimitServiceServer

	// Authorizer decides who may ask the Decider. By default all callers may.
	Authorizer Authorizer

	// TLS is the configuration for TLS. If it is nil, the server uses plain text.
	TLS *tls.Config

	// MaxConnectionAge is the time after which clients have to reconnect. The default is
	// DefaultMaxConnectionAge.
	MaxConnectionAge time.Duration

	// ServerOptions are additional options for GRPC, such as interceptors.
	ServerOptions []grpc.ServerOption

	// OmitXRateLimit leaves the X-RateLimit-* fields out of denials. Set it if Envoy adds its own
	// (enable_x_ratelimit_headers).
	OmitXRateLimit bool

	// NamesLimit reports whether a denial names its limit in dynamic metadata, see Metadata. It may be nil.
	NamesLimit func() bool

	// Report is called with each problem of a call that does not make it invalid, and with the
	// address of the proxy that sent the call. It may be nil.
	Report func(p Problem, proxy netip.Addr)

	// Observe is called with the outcome ("admitted", "denied", "not_limited" or "invalid") and
	// the duration of each call. It may be nil.
	Observe func(outcome string, took time.Duration)
}

// Problem is the reason why a part of a call is not limited. It is a label of a metric.
type Problem string

// UnreadableDescriptor is a descriptor without entries, with an entry without a key, or with a
// limit whose unit is unknown. No limit applies to it.
const UnreadableDescriptor Problem = "unreadable_descriptor"

// Server implements the RateLimitService and the gRPC health service. The health status is
// NOT_SERVING until SetServing. Create a Server with New.
type Server struct {
	rlsv3.UnimplementedRateLimitServiceServer

	options Options
	health  *health.Server
	scratch sync.Pool
}

// scratch is the working memory of one call.
type scratch struct {
	req request.Request
	ans request.Answer

	// unreadable has the positions of the invalid descriptors, which req does not contain.
	unreadable []int

	// multiplies reports whether the call has a unit_multiplier. If so, its sender also reads the
	// field.
	multiplies bool

	// current and multiplied have the current_limit of each quota: the first for senders that
	// ignore unit_multiplier, and the second for those that read it.
	current, multiplied request.PerQuota[*rlsv3.RateLimitResponse_RateLimit]

	metadata request.PerQuota[[]byte]
	fields   quotafields.Writer
}

// services returns the names for health probes: the whole server, the service, and the name that
// envoyproxy/ratelimit uses.
func services() []string {
	return []string{"", rlsv3.RateLimitService_ServiceDesc.ServiceName, "ratelimit"}
}

// New returns a Server whose health status is NOT_SERVING.
func New(o Options) *Server {
	s := &Server{options: o, health: health.NewServer()}
	s.scratch.New = func() any { return &scratch{fields: quotafields.Writer{OmitXRateLimit: o.OmitXRateLimit}} }
	s.SetServing(false)
	return s
}

// SetServing sets the status for health probes.
func (s *Server) SetServing(serving bool) {
	state := healthv1.HealthCheckResponse_NOT_SERVING
	if serving {
		state = healthv1.HealthCheckResponse_SERVING
	}
	for _, name := range services() {
		s.health.SetServingStatus(name, state)
	}
}

// GRPC returns a gRPC server with this service, ready to Serve.
func (s *Server) GRPC() *grpc.Server {
	age := s.options.MaxConnectionAge
	if age == 0 {
		age = DefaultMaxConnectionAge
	}
	options := []grpc.ServerOption{
		// With a new goroutine for each call, growing its stack takes a tenth of the time of a
		// call.
		grpc.NumStreamWorkers(workers),
		// With dynamic windows, gRPC sends a ping and a window update for nearly each batch of calls.
		grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connectionWindow),
		grpc.ConnectionTimeout(handshakeTime),
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.ForceServerCodecV2(newCodec(s)),
		// An old connection takes no new calls. It stays open for its streams, because those of ext_proc last as long as a response.
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: age}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second, PermitWithoutStream: true}),
	}
	if s.options.TLS != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(s.options.TLS)))
	}
	g := grpc.NewServer(append(options, s.options.ServerOptions...)...)
	g.RegisterService(s.description(), s.service())
	healthv1.RegisterHealthServer(g, s.health)
	reflection.Register(g) // grpcurl needs it to list and call the service
	return g
}

// description returns the generated description of the service, with a handler that reuses the messages of calls.
// A Service or an interceptor might keep a message, so they get new ones.
func (s *Server) description() *grpc.ServiceDesc {
	d := rlsv3.RateLimitService_ServiceDesc
	generated := d.Methods[0]
	handle := func(server any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		if interceptor != nil || s.options.Service != nil {
			return generated.Handler(server, ctx, decode, interceptor)
		}
		call := calls.Get().(*rlsv3.RateLimitRequest)
		defer calls.Put(call)
		if err := decode(call); err != nil {
			return nil, err
		}
		return s.ShouldRateLimit(ctx, call)
	}
	d.Methods = []grpc.MethodDesc{{MethodName: generated.MethodName, Handler: handle}}
	return &d
}

var calls = sync.Pool{New: func() any { return new(rlsv3.RateLimitRequest) }}

func (s *Server) service() rlsv3.RateLimitServiceServer {
	if s.options.Service != nil {
		return s.options.Service
	}
	return s
}

// ShouldRateLimit implements the RateLimitService. No limit applies to an invalid descriptor, and
// the others are decided. If all are invalid, the error is InvalidArgument. It is never UNKNOWN,
// for which Envoy admits the request whatever its failure mode is.
func (s *Server) ShouldRateLimit(ctx context.Context, in *rlsv3.RateLimitRequest) (*rlsv3.RateLimitResponse, error) {
	if a := s.options.Authorizer; a != nil {
		if err := a.AuthorizeGRPC(ctx, in.GetDomain()); err != nil {
			return refuse(in, err)
		}
	}
	return s.decide(ctx, in, false)
}

// refuse answers a call with the error of an Authorizer.
func refuse(in *rlsv3.RateLimitRequest, err error) (*rlsv3.RateLimitResponse, error) {
	refusal, ok := errors.AsType[interface {
		error
		DeniesRequest() bool
	}](err)
	if !ok || !refusal.DeniesRequest() {
		return nil, err
	}
	const over = rlsv3.RateLimitResponse_OVER_LIMIT
	return &rlsv3.RateLimitResponse{
		OverallCode: over,
		Statuses:    slices.Repeat([]*rlsv3.RateLimitResponse_DescriptorStatus{{Code: over}}, len(in.GetDescriptors())),
		RawBody:     jsonhttp.ProblemBody(http.StatusTooManyRequests, err.Error()), // the filter has no other status for a denial
	}, nil
}

// decide answers the call of an authorized caller. A refused refund is an error only in JSON. Envoy gets
// OVER_LIMIT, because after an error it would admit a request whose other costs are not charged.
func (s *Server) decide(ctx context.Context, in *rlsv3.RateLimitRequest, inJSON bool) (*rlsv3.RateLimitResponse, error) {
	began := time.Now()
	w := s.scratch.Get().(*scratch)
	defer s.scratch.Put(w)
	if err := w.translate(in); err != nil {
		s.observe("invalid", began)
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if len(w.unreadable) > 0 {
		s.report(ctx, UnreadableDescriptor)
	}
	if deadline, ok := ctx.Deadline(); ok {
		w.req.Patience = max(1, limit.Span(deadline.Sub(began)))
	}
	w.req.Caller = ctx
	s.options.Decider.Decide(&w.req, &w.ans)
	s.observe(w.ans.Outcome.String(), began)
	if w.ans.RefundRefused && inJSON {
		return nil, status.Error(codes.PermissionDenied, quotafields.RefusedRefund(&w.ans))
	}
	out := w.response()
	if q := w.ans.Verdict.Quota; w.ans.Outcome == request.Denied && q != nil && s.options.NamesLimit != nil && s.options.NamesLimit() {
		out.ProtoReflect().SetUnknown(w.metadata.Of(q, encodedMetadata))
	}
	return out, nil
}

// report calls Options.Report with a problem and the address of the sender.
func (s *Server) report(ctx context.Context, p Problem) {
	if s.options.Report == nil {
		return
	}
	proxy := netip.Addr{}
	if from, ok := peer.FromContext(ctx); ok {
		if address, err := netip.ParseAddrPort(from.Addr.String()); err == nil {
			proxy = address.Addr().Unmap()
		}
	}
	s.options.Report(p, proxy)
}

func (s *Server) observe(outcome string, began time.Time) {
	if s.options.Observe != nil {
		s.options.Observe(outcome, time.Since(began))
	}
}
