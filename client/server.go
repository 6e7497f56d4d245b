package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// Handler limits the requests to next by the policies of a domain. A denied request gets status 429
// with Retry-After, and all answers have the RateLimit headers, unless onDeny of a limit says otherwise. A request keeps the slots of limits on requests
// in flight until next returns. Limits whose cost reads the response get it then, see also ReportUsage. Behind a proxy, set Options.TrustedHops.
// With Options.MaxWait, a request waits its turn at limits with the field wait. It leaves the queue with its client, unless it has
// a body over HTTP/1 that is above 64 KiB, chunked, or announced by Expect. For HTTP/2, give the server HTTP2Config.
//
// Next does not run for a request that cannot be decided:
//
//   - 400: the request is invalid, for example because a header that a limit reads has two values.
//   - 431: its URL and the headers that limits read exceed 64 KiB.
//   - 500: an ErrRefused. Options.Log gets the reason.
//   - 503: a limit cannot be checked, or the context of the request has ended. Enforcers with --unavailable-status 429
//     turn the first case into a denial.
//
// A gRPC caller gets the status of UnaryServerInterceptor instead.
func (c *Client) Handler(domain string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var early *earlyBody
		if c.options.MaxWait > 0 && needsReadAhead(r) {
			early = readAhead(r.Body)
		}
		d, slots, err := c.admit(r.Context(), &incoming{
			Request: Request{
				Domain: domain, Method: r.Method, Path: r.URL.RequestURI(), Host: r.Host,
				Source: sourceOf(r.RemoteAddr, r.Header["X-Forwarded-For"], c.options.TrustedHops),
			},
			headers: r.Header, withHTTP: true,
		})
		if early != nil && !early.cancel() {
			defer early.await()
			r = r.WithContext(r.Context()) // a copy, because the server still uses the original body
			r.Body = early
		}
		defer slots.releaseInBackground()
		for name, value := range d.answer.GetFields() {
			w.Header().Set(name, value)
		}
		if err == nil && d.Admitted {
			slots.serveHTTP(replacingQuota(next, d.answer), w, r)
			return
		}
		refusal := c.refusalOf(&d, err)
		if d.answer == nil && d.RetryAfter > 0 && d.RetryAfter != Never {
			w.Header().Set("Retry-After", strconv.FormatInt(int64((d.RetryAfter-1)/time.Second+1), 10))
		}
		if kind := r.Header.Get("Content-Type"); kind == grpcType || strings.HasPrefix(kind, grpcType+"+") {
			refusal.writeGRPC(w)
		} else {
			refusal.writeProblem(w, d.answer)
		}
	})
}

const grpcType = "application/grpc"

// refusal is the answer to a request that a server does not serve, in HTTP and in gRPC.
type refusal struct {
	status  int
	code    codes.Code
	message string
}

// refusalOf returns the answer to a request that is denied, or has an error.
func (c *Client) refusalOf(d *Decision, err error) refusal {
	invalid, isInvalid := errors.AsType[invalidError](err)
	switch {
	case err == nil && d.answer.GetStatus() != 0:
		return refusal{int(d.answer.GetStatus()), codeOf(d.answer.GetStatus()), d.answer.GetMessage()}
	case err == nil && d.Unavailable && !asksFor429(d.answer.GetProblem()):
		return refusal{http.StatusServiceUnavailable, codes.Unavailable, (&DeniedError{*d}).Error()}
	case err == nil:
		return refusal{http.StatusTooManyRequests, codes.ResourceExhausted, (&DeniedError{*d}).Error()}
	case errors.Is(err, ErrRefused): // the caller's own credentials are not at fault
		c.reporter.refusal(err)
		return refusal{http.StatusInternalServerError, codes.Internal, "the server cannot check its rate limits"}
	case errors.Is(err, errTooLarge):
		c.reporter.invalidRequest(err)
		return refusal{http.StatusRequestHeaderFieldsTooLarge, codes.InvalidArgument, err.Error()}
	case isInvalid:
		c.reporter.invalidRequest(err)
		return refusal{http.StatusBadRequest, codes.InvalidArgument, invalid.reason}
	}
	return refusal{http.StatusServiceUnavailable, status.FromContextError(err).Code(), "the request has ended before its rate limits were checked"}
}

// asksFor429 reports whether an enforcer's problem has that status, as with --unavailable-status 429.
func asksFor429(problem []byte) bool {
	var p struct{ Status int }
	return json.Unmarshal(problem, &p) == nil && p.Status == http.StatusTooManyRequests
}

// unavailableType is the problem type that enforcers send with status 503.
const unavailableType = "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity"

// writeProblem writes the refusal with the body from an enforcer. Without one, it writes its own.
func (r refusal) writeProblem(w http.ResponseWriter, answer *limitsv1.HTTPAnswer) {
	body := answer.GetProblem()
	if body == nil {
		problem := map[string]any{"title": http.StatusText(r.status), "status": r.status, "detail": r.message}
		if r.code == codes.Unavailable {
			problem["type"] = unavailableType
			problem["title"] = "Temporary reduced capacity"
		}
		body, _ = json.Marshal(problem) // texts and a number cannot fail
	}
	w.Header().Set("Content-Type", cmp.Or(answer.GetContentType(), "application/problem+json"))
	w.WriteHeader(r.status)
	_, _ = w.Write(body)
}

// writeGRPC writes the refusal as a gRPC response without messages. A gRPC client would read 429 as UNAVAILABLE.
func (r refusal) writeGRPC(w http.ResponseWriter) {
	w.Header().Set("Content-Type", grpcType)
	w.Header().Set("Grpc-Status", strconv.Itoa(int(r.code)))
	w.Header().Set("Grpc-Message", url.PathEscape(r.message))
	w.WriteHeader(http.StatusOK)
}

// UnaryServerInterceptor limits the calls of a gRPC server by the policies of a domain. Limits see
// the method as request.path, such as /shop.v1.Orders/List, and the metadata as request.headers. A call keeps the slots of
// limits on requests in flight until its handler returns. Health checks (grpc.health.v1.Health) are not limited.
// A cost from the response sees the status 200, and the code of the call in the trailer grpc-status.
//
// A denied call gets RESOURCE_EXHAUSTED, with RetryInfo. Where Handler answers 400 or 431, the code is INVALID_ARGUMENT.
// For 500 it is INTERNAL, and for a limit that cannot be checked UNAVAILABLE.
func (c *Client) UnaryServerInterceptor(domain string) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		slots, err := c.admitCall(ctx, domain, info.FullMethod)
		defer slots.releaseInBackground()
		if err != nil {
			return nil, err
		}
		var reply any
		err = slots.serveCall(ctx, func(ctx context.Context) (err error) {
			reply, err = next(ctx, req)
			return err
		})
		return reply, err
	}
}

// StreamServerInterceptor is UnaryServerInterceptor for streams. A stream costs one token.
func (c *Client) StreamServerInterceptor(domain string) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		slots, err := c.admitCall(stream.Context(), domain, info.FullMethod)
		defer slots.releaseInBackground()
		if err != nil {
			return err
		}
		return slots.serveStream(stream, func(stream grpc.ServerStream) error { return next(server, stream) })
	}
}

// isHealthCheck reports whether a gRPC method is a health check. A denied one would make the kubelet restart a busy server.
func isHealthCheck(method string) bool {
	name, ok := strings.CutPrefix(method, "/grpc.health.v1.Health/")
	return ok && (name == "Check" || name == "Watch" || name == "List")
}

// admitCall returns the error for a gRPC call that the server must not serve. The slots may be nil.
func (c *Client) admitCall(ctx context.Context, domain, method string) (slots *Hold, err error) {
	if isHealthCheck(method) {
		return nil, nil
	}
	md, _ := metadata.FromIncomingContext(ctx)
	in := &incoming{Request: Request{Domain: domain, Method: http.MethodPost, Path: method}, headers: md}
	if authority := md[":authority"]; len(authority) > 0 {
		in.Host = authority[0]
	}
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		in.Source = p.Addr.String()
	}
	in.Source = sourceOf(in.Source, md["x-forwarded-for"], c.options.TrustedHops)
	d, slots, err := c.admit(ctx, in)
	if err == nil && d.Admitted {
		return slots, nil
	}
	refusal := c.refusalOf(&d, err)
	denied := status.New(refusal.code, refusal.message)
	if err == nil && d.RetryAfter != Never {
		if detailed, err := denied.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(d.RetryAfter)}); err == nil {
			denied = detailed
		}
	}
	return slots, denied.Err()
}
