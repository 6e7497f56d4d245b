package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
)

// allowAllCommand is the hidden command that runs this program as a server to compare with.
const allowAllCommand = "serve-allow-all"

// The protocols of such a server.
const overGRPC, overHTTP1 = "grpc", "http"

// allowAll answers every call with OK, without any decision.
type allowAll struct {
	rlsv3.UnimplementedRateLimitServiceServer
}

// ShouldRateLimit implements the RateLimitService.
func (allowAll) ShouldRateLimit(context.Context, *rlsv3.RateLimitRequest) (*rlsv3.RateLimitResponse, error) {
	return &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OK}, nil
}

// serveAllowAll listens on the address in args, with the protocol in args, until ctx ends.
func serveAllowAll(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("%s takes an address to listen on, and a protocol", allowAllCommand)
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", args[0])
	if err != nil {
		return err
	}
	if args[1] == overHTTP1 {
		server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})} //nolint:gosec // a default server, without timeouts
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	}
	server := grpc.NewServer()
	rlsv3.RegisterRateLimitServiceServer(server, allowAll{})
	defer context.AfterFunc(ctx, server.Stop)()
	return server.Serve(l)
}

// startAllowAll starts n servers that allow every call, and waits until they listen. env is
// added to their environment.
func (s *stage) startAllowAll(n int, env []string, protocol string) (servers []*process, addresses []string, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	for i := range n {
		address, err := s.address()
		if err != nil {
			return nil, nil, err
		}
		p, err := s.start(fmt.Sprintf("allow-all-%s-%d-of-%d-%d", protocol, i+1, n, len(env)), env, self, allowAllCommand, address, protocol)
		if err != nil {
			return nil, nil, err
		}
		if err := s.Eventually(p.name+" to listen", func() error {
			if err := p.Failed(); err != nil {
				return err
			}
			c, err := (&net.Dialer{}).DialContext(s.Context, "tcp", address)
			if err != nil {
				return err
			}
			return c.Close()
		}); err != nil {
			return nil, nil, err
		}
		servers = append(servers, p)
		addresses = append(addresses, address)
	}
	return servers, addresses, nil
}
