package client

import (
	"context"
	"errors"
	"net/http"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Handler limits the requests to next by the policies of a domain. A denied request gets status 429
// with Retry-After, and all answers have the RateLimit headers. If a limit cannot be checked, the
// status is 503. A request keeps the slots of limits on requests in flight until next returns.
// After an ErrRefused the status is 500, and Options.Log gets the reason.
//
// The limits see http.Request.RemoteAddr as source.address. Behind a proxy, set it from
// X-Forwarded-For first.
func (c *Client) Handler(domain string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers := make(map[string]string, len(r.Header))
		for name, values := range r.Header {
			headers[name] = values[0]
		}
		ask := Request{Domain: domain, Method: r.Method, Path: r.URL.RequestURI(), Host: r.Host, Headers: headers, Source: r.RemoteAddr}
		m := ask.message()
		m.TakeSlots, m.WithHttp = true, true
		d, slots, err := c.check(r.Context(), &ask, m, 1)
		defer c.releaseInBackground(slots)
		if r.Context().Err() != nil {
			return // the caller has left
		}
		if errors.Is(err, ErrRefused) {
			c.logRefusal(err)
			http.Error(w, misconfigured, http.StatusInternalServerError)
			return
		}
		for name, value := range d.answer.GetFields() {
			w.Header().Set(name, value)
		}
		if err != nil || d.Admitted { // an invalid request has no limits
			next.ServeHTTP(w, r)
			return
		}
		writeDenial(w, &d)
	})
}

// misconfigured is what the clients of a server see of an ErrRefused. Their own credentials are not at fault.
const misconfigured = "the server cannot check its rate limits"

func writeDenial(w http.ResponseWriter, d *Decision) {
	code, fallback := http.StatusTooManyRequests, `{"title":"Too many requests","status":429}`
	if d.Unavailable {
		code, fallback = http.StatusServiceUnavailable, unavailableProblem
	}
	body := d.answer.GetProblem()
	if body == nil { // Options.Fallback denied
		w.Header().Set("Retry-After", "1")
		body = []byte(fallback)
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(code)
	_, _ = w.Write(body)
}

const unavailableProblem = `{"type":"https://iana.org/assignments/http-problem-types#temporary-reduced-capacity",` +
	`"title":"Temporary reduced capacity","status":503,"detail":"the rate limit cannot be checked now: retry after 1 second"}`

// UnaryServerInterceptor limits the calls of a gRPC server by the policies of a domain. Limits see
// the method as request.path, such as /shop.v1.Orders/List, and the metadata as request.headers. A
// denied call gets RESOURCE_EXHAUSTED, with RetryInfo, or UNAVAILABLE if a limit cannot be checked.
// A call keeps the slots of limits on requests in flight until its handler returns. After an
// ErrRefused the code is INTERNAL, and Options.Log gets the reason.
func (c *Client) UnaryServerInterceptor(domain string) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		slots, err := c.admit(ctx, domain, info.FullMethod)
		defer c.releaseInBackground(slots)
		if err != nil {
			return nil, err
		}
		return next(ctx, req)
	}
}

// StreamServerInterceptor is UnaryServerInterceptor for streams. A stream costs one token.
func (c *Client) StreamServerInterceptor(domain string) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		slots, err := c.admit(stream.Context(), domain, info.FullMethod)
		defer c.releaseInBackground(slots)
		if err != nil {
			return err
		}
		return next(server, stream)
	}
}

// admit returns the error for a gRPC call that the limits deny. Release the slots even after an error.
func (c *Client) admit(ctx context.Context, domain, method string) (slots *Hold, err error) {
	ask := Request{Domain: domain, Method: http.MethodPost, Path: method}
	if md, ok := metadata.FromIncomingContext(ctx); ok {
		ask.Headers = make(map[string]string, len(md))
		for name, values := range md {
			ask.Headers[name] = values[0]
		}
		ask.Host = ask.Headers[":authority"]
	}
	if p, ok := peer.FromContext(ctx); ok {
		ask.Source = p.Addr.String()
	}
	m := ask.message()
	m.TakeSlots = true
	d, slots, err := c.check(ctx, &ask, m, 1)
	if ctx.Err() != nil {
		return slots, status.FromContextError(ctx.Err()).Err()
	}
	if errors.Is(err, ErrRefused) {
		c.logRefusal(err)
		return nil, status.Error(codes.Internal, misconfigured)
	}
	if err != nil || d.Admitted {
		return slots, nil //nolint:nilerr // an invalid request has no limits
	}
	code := codes.ResourceExhausted
	if d.Unavailable {
		code = codes.Unavailable
	}
	denied := status.New(code, (&DeniedError{d}).Error())
	if d.RetryAfter != Never {
		if detailed, err := denied.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(d.RetryAfter)}); err == nil {
			denied = detailed
		}
	}
	return nil, denied.Err()
}
