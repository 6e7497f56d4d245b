package client

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// UnaryClientInterceptor repeats gRPC calls. Pass it to grpc.WithUnaryInterceptor.
//
// A call that the service denies was not processed, so it may be repeated. A call that fails with
// UNAVAILABLE is repeated only if its method has the option idempotency_level in its proto file.
// After response headers, the service may have processed the call. Such a call counts as denied only
// if the service names a time to wait. Streams are not repeated.
func (r *Retrier) UnaryClientInterceptor() grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		last, err := r.do(ctx, func() *attempt {
			var header, trailer metadata.MD
			err := invoke(ctx, method, req, reply, conn, append(options[:len(options):len(options)], grpc.Header(&header), grpc.Trailer(&trailer))...)
			return attemptOfCall(method, err, header, trailer)
		})
		switch {
		case errors.Is(err, ErrOpen):
			return err
		case err != nil:
			return status.FromContextError(err).Err()
		}
		return last.err
	}
}

// attemptOfCall interprets the result of a call. Header is nil if the service sent only trailers.
func attemptOfCall(method string, err error, header, trailer metadata.MD) *attempt {
	a := &attempt{err: err, discard: func() {}}
	if err == nil {
		return a
	}
	result := status.Convert(err)
	all := metadata.Join(header, trailer)
	after, allowed := waitOfStatus(result, all)
	a.after = after
	switch result.Code() {
	case codes.ResourceExhausted:
		// gRPC also has this code for a message that is too large, which may be the reply of a call that ran.
		a.repeatable = (header == nil || after > 0) && !strings.Contains(result.Message(), "larger than max")
	case codes.Unavailable:
		denied := after > 0 || len(all["x-envoy-ratelimited"]) > 0
		a.failed = !denied
		a.repeatable = denied || idempotentMethod(method)
	case codes.DeadlineExceeded, codes.Internal, codes.DataLoss:
		a.failed = true
	}
	a.repeatable = a.repeatable && allowed
	return a
}

// waitOfStatus returns how long a service asks to wait: in gRPC's pushback, in the details of its
// status, or in the header of HTTP proxies. It returns 0 if it does not say. A pushback that is negative
// or unreadable allows no further attempt (gRFC A6).
func waitOfStatus(result *status.Status, md metadata.MD) (after time.Duration, allowed bool) {
	if pushback := md["grpc-retry-pushback-ms"]; len(pushback) > 0 {
		ms, err := strconv.ParseUint(pushback[0], 10, 31)
		if err != nil || len(pushback) > 1 {
			return 0, false
		}
		return time.Duration(ms) * time.Millisecond, true
	}
	for _, detail := range result.Details() {
		if info, ok := detail.(*errdetails.RetryInfo); ok {
			return min(max(0, info.GetRetryDelay().AsDuration()), longestWait), true
		}
	}
	if values := md["retry-after"]; len(values) > 0 {
		after = parseWait(values[0], time.Second)
	}
	return after, true
}

// idempotentMethod reports whether the proto file of a method says that it may be repeated.
func idempotentMethod(method string) bool {
	name := protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", "."))
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil {
		return false
	}
	options, _ := d.Options().(*descriptorpb.MethodOptions)
	return options.GetIdempotencyLevel() != descriptorpb.MethodOptions_IDEMPOTENCY_UNKNOWN
}
