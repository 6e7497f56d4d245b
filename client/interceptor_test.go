package client_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/client"
)

// A real server answers each call of a method that is not idempotent in the same way.
func TestWhichCallsAreRepeated(t *testing.T) {
	const pushback, maxReceived, maxSent = "grpc-retry-pushback-ms", 1000, 2000
	for name, c := range map[string]struct {
		header, trailer metadata.MD
		reply           int // its size; with 0, the server returns RESOURCE_EXHAUSTED
		attempts        int32
	}{
		"a denial":                         {attempts: 4},
		"a reply too large for the client": {reply: maxReceived + 1, attempts: 1},
		"a reply too large for the server": {reply: maxSent + 1, attempts: 1},
		"an error after headers":           {header: metadata.Pairs("job", "7"), attempts: 1},
		"headers that name a time":         {header: metadata.Pairs("retry-after", "0.001"), attempts: 4},
		"a pushback":                       {trailer: metadata.Pairs(pushback, "1"), attempts: 4},
		"a pushback beyond MaxWait":        {trailer: metadata.Pairs(pushback, "61000"), attempts: 1},
		"a negative pushback":              {trailer: metadata.Pairs(pushback, "-1"), attempts: 1},
		"an unreadable pushback":           {trailer: metadata.Pairs(pushback, "soon"), attempts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var attempts atomic.Int32
			server := grpc.NewServer(grpc.MaxSendMsgSize(maxSent), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
				attempts.Add(1)
				if err := errors.Join(stream.RecvMsg(new(wrapperspb.StringValue)), stream.SetHeader(c.header)); err != nil {
					return err
				}
				stream.SetTrailer(c.trailer)
				if c.reply == 0 {
					return status.Error(codes.ResourceExhausted, "full")
				}
				return stream.SendMsg(wrapperspb.String(strings.Repeat("x", c.reply)))
			}))
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			go func() { _ = server.Serve(l) }()
			defer server.Stop()
			conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithUnaryInterceptor(client.NewRetrier(client.RetryOptions{Backoff: time.Millisecond}).UnaryClientInterceptor()))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			err = conn.Invoke(t.Context(), "/shop.v1.Orders/Place", wrapperspb.String("a lamp"), new(wrapperspb.StringValue), grpc.MaxCallRecvMsgSize(maxReceived))
			if status.Code(err) != codes.ResourceExhausted || attempts.Load() != c.attempts {
				t.Errorf("%v after %d attempts, want %d", err, attempts.Load(), c.attempts)
			}
		})
	}
}

func TestCodeOfErrOpen(t *testing.T) {
	if code := status.Code(fmt.Errorf("placing an order: %w", client.ErrOpen)); code != codes.Unavailable {
		t.Errorf("the code is %v", code)
	}
}
