package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
)

// allowAllCommand is the hidden command that runs this program as a server to compare with.
const allowAllCommand = "serve-allow-all"

// The protocols of such a server.
const (
	overGRPC        = "grpc"
	overHTTP1       = "http"
	asMatchedAuth   = "auth"           // HTTP with the headers of forward auth
	asUnmatchedAuth = "auth-unmatched" // the same for a request that matches no limit
)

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
	if args[1] != overGRPC {
		server := emptyHTTPServer(args[1])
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

// emptyHTTPServer returns a server that decides nothing. For forward auth, it has an enforcer's timeouts, and sends its headers as constants.
func emptyHTTPServer(protocol string) *http.Server {
	if protocol == overHTTP1 {
		return &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	}
	headers := http.Header{"Cache-Control": {"no-store"}, "X-Sluice-Node": {"pool-1-enforcer-1"}}
	if protocol == asMatchedAuth {
		headers.Set("RateLimit", `"per-client";r=999;t=1`)
		headers.Set("RateLimit-Policy", `"per-client";q=1000;w=1`)
		headers.Set("X-RateLimit-Limit", "1000")
		headers.Set("X-RateLimit-Remaining", "999")
		headers.Set("X-RateLimit-Reset", "1")
	}
	return &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { maps.Copy(w.Header(), headers) }),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		IdleTimeout:       2 * time.Minute,
	}
}

// startAllowAll starts n servers that allow every call, and waits until they listen. env is
// added to their environment.
func (s *stage) startAllowAll(n int, env []string, protocol string) (servers []*process, addresses []string, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	return s.startAllowAllOf(self, n, env, protocol)
}

// startAllowAllOf is startAllowAll for a copy of this program.
func (s *stage) startAllowAllOf(binary string, n int, env []string, protocol string) (servers []*process, addresses []string, err error) {
	for i := range n {
		address, err := s.address()
		if err != nil {
			return nil, nil, err
		}
		p, err := s.start(fmt.Sprintf("allow-all-%s-%d-of-%d-%d", protocol, i+1, n, len(env)), env, binary, allowAllCommand, address, protocol)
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
