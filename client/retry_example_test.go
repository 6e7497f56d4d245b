package client_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/client"
)

// An HTTP service denies the first request. The caller sees only the answer to the second one.
func ExampleNewRetrier() {
	var calls atomic.Int32
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) == 1 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer service.Close()

	retrier := client.NewRetrier(client.RetryOptions{})
	web := &http.Client{Transport: retrier.Transport(nil), Timeout: time.Minute}

	resp, err := web.Get(service.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status, "after", calls.Load(), "attempts")
	// Output: 200 OK after 2 attempts
}

// A gRPC service denies the first call. The caller sees only the answer to the second one.
func ExampleRetrier_UnaryClientInterceptor() {
	var calls atomic.Int32
	service := grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		if calls.Add(1) == 1 {
			return nil, status.Error(codes.ResourceExhausted, "too many calls")
		}
		return next(ctx, req)
	}))
	healthv1.RegisterHealthServer(service, health.NewServer())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	go func() { _ = service.Serve(l) }()
	defer service.Stop()
	target := l.Addr().String()

	retrier := client.NewRetrier(client.RetryOptions{})
	conn, err := grpc.NewClient(target,
		grpc.WithTransportCredentials(insecure.NewCredentials()), // or credentials.NewTLS
		grpc.WithUnaryInterceptor(retrier.UnaryClientInterceptor()))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()

	reply, err := healthv1.NewHealthClient(conn).Check(context.Background(), &healthv1.HealthCheckRequest{})
	fmt.Println(reply.GetStatus(), err, "after", calls.Load(), "attempts")
	// Output: SERVING <nil> after 2 attempts
}
