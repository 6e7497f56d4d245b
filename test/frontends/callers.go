package frontends

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Caller sends one request on a connection of its own, and returns the HTTP status. It closes the connection when ctx ends.
type Caller func(ctx context.Context, path string, header http.Header) (status int, err error)

// CallHTTP returns a Caller for an HTTP server.
func CallHTTP(address string) Caller {
	return func(ctx context.Context, path string, header http.Header) (int, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, http.NoBody)
		if err != nil {
			return 0, err
		}
		req.Header = header
		transport := &http.Transport{}
		defer transport.CloseIdleConnections()
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return 0, err
		}
		return resp.StatusCode, resp.Body.Close()
	}
}

var httpStatus = map[codes.Code]int{
	codes.OK: http.StatusOK, codes.InvalidArgument: http.StatusBadRequest,
	codes.ResourceExhausted: http.StatusTooManyRequests, codes.Unavailable: http.StatusServiceUnavailable,
}

// CallUnary returns a Caller for a gRPC server. On the wire, a stream with one message is a unary call too.
func CallUnary(address string) Caller {
	return func(ctx context.Context, path string, header http.Header) (int, error) {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return 0, err
		}
		defer func() { _ = conn.Close() }() // the call has ended
		md := metadata.MD{}
		for name, values := range header {
			md.Append(name, values...)
		}
		err = conn.Invoke(metadata.NewOutgoingContext(ctx, md), path, &emptypb.Empty{}, &emptypb.Empty{})
		if code, ok := httpStatus[status.Code(err)]; ok {
			return code, nil
		}
		return 0, err
	}
}
