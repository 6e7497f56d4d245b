package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/process/network"
)

// A server with the middleware denies a client, and a Retrier understands its answer.
func TestHandler(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		served := 0
		c := connect(t, client.Options{Target: e.Addresses().RLS})
		server := enforcertest.Serve(t, c.Handler("web", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ })))
		get := func(path string) (code int, fields http.Header, body string) {
			t.Helper()
			resp, err := http.Get(server.URL + path)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			text, err := io.ReadAll(resp.Body)
			if err != nil {
				t.Fatal(err)
			}
			return resp.StatusCode, resp.Header, string(text)
		}
		get("/")
		for range 2 {
			if code, fields, _ := get("/shop?page=1"); code != http.StatusOK || !strings.Contains(fields.Get("RateLimit"), `"web/per-address"`) {
				t.Errorf("admitted: %d %v", code, fields)
			}
		}
		if code, fields, body := get("/shop"); code != http.StatusTooManyRequests || fields.Get("Retry-After") == "" || !strings.Contains(body, `"violated-policies":["web/per-address"]`) {
			t.Errorf("denied: %d %v %s", code, fields, body)
		}
		if served != 3 {
			t.Errorf("the server answered %d requests, want 3", served)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/shop", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.NewRetrier(client.RetryOptions{}).Transport(nil).RoundTrip(req)
		if err != nil || resp.StatusCode != http.StatusTooManyRequests {
			t.Errorf("the next token comes in half an hour, so the caller gets the denial at once: %v, %v", resp, err)
		} else {
			_ = resp.Body.Close()
		}
	})
}

func TestServerInterceptors(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := start(t)
		c := connect(t, client.Options{Enforcer: e})
		if err := c.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer(grpc.UnaryInterceptor(c.UnaryServerInterceptor("grpc")), grpc.StreamInterceptor(c.StreamServerInterceptor("grpc")))
		healthv1.RegisterHealthServer(server, health.NewServer())
		limited := healthv1.Health_ServiceDesc // any service will do
		limited.ServiceName = "shop.v1.Orders"
		limited.Methods = nil
		server.RegisterService(&limited, health.NewServer())
		l := enforcertest.Listen(t)
		go func() { _ = server.Serve(l) }()
		defer server.Stop()
		conn, err := grpc.NewClient(l.Addr().String(), grpc.WithContextDialer(network.Dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		watch := func(service string) error {
			stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/"+service+"/Watch")
			if err != nil {
				return err
			}
			_ = stream.SendMsg(&healthv1.HealthCheckRequest{}) // RecvMsg has the error
			return stream.RecvMsg(&healthv1.HealthCheckResponse{})
		}
		if err := watch(limited.ServiceName); err != nil {
			t.Errorf("the first call: %v", err)
		}
		denied := status.Convert(watch(limited.ServiceName))
		if denied.Code() != codes.ResourceExhausted || !strings.HasPrefix(denied.Message(), "the limit grpc/per-method denies the request: try again after ") || len(denied.Details()) != 1 {
			t.Errorf("the second call: %v", denied)
		}
		for range 2 {
			_, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{})
			if err = errors.Join(err, watch("grpc.health.v1.Health")); err != nil {
				t.Errorf("a health check: %v", err)
			}
		}
	})
}

// A Retrier repeats gRPC calls that the service denies, after the time that it says.
func TestClientInterceptor(t *testing.T) {
	exhausted, err := status.New(codes.ResourceExhausted, "full").WithDetails(&errdetails.RetryInfo{})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		err      error
		attempts int
	}{
		"success":                  {nil, 1},
		"denied":                   {exhausted.Err(), 3},
		"a wrong request":          {status.Error(codes.InvalidArgument, "wrong"), 1},
		"lost, and not repeatable": {status.Error(codes.Unavailable, "lost"), 1},
		"another error":            {errors.New("broken"), 1},
	} {
		t.Run(name, func(t *testing.T) {
			attempts := 0
			intercept := client.NewRetrier(client.RetryOptions{Attempts: 3, Backoff: time.Millisecond}).UnaryClientInterceptor()
			err := intercept(t.Context(), "/shop.v1.Orders/Place", nil, nil, nil, func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
				attempts++
				return c.err
			})
			if attempts != c.attempts || !errors.Is(err, c.err) && status.Code(err) != status.Code(c.err) {
				t.Errorf("%d attempts, %v; want %d, %v", attempts, err, c.attempts, c.err)
			}
		})
	}
}

func TestClientInterceptorOfAServiceThatFails(t *testing.T) {
	intercept := client.NewRetrier(client.RetryOptions{}).UnaryClientInterceptor()
	var err error
	for range 100 {
		err = intercept(t.Context(), "/shop.v1.Orders/Place", nil, nil, nil, func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
			return status.Error(codes.Internal, "broken")
		})
	}
	if !errors.Is(err, client.ErrOpen) {
		t.Errorf("%v, want ErrOpen", err)
	}
}
