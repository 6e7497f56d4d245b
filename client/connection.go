package client

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// service spreads the calls over all enforcers. A call that an enforcer refuses, because it starts,
// stops or is overloaded, goes to another one.
const service = `{
	"loadBalancingConfig": [{"round_robin": {}}],
	"methodConfig": [{
		"name": [{"service": "sluice.limits.v1.Limits"}, {"service": "sluice.limits.v1.Balances"}],
		"retryPolicy": {"maxAttempts": 3, "initialBackoff": "0.001s", "maxBackoff": "0.1s", "backoffMultiplier": 4, "retryableStatusCodes": ["UNAVAILABLE"]}
	}]
}`

// connect returns the connection to a pool.
func connect(o *Options) (*grpc.ClientConn, error) {
	security := insecure.NewCredentials()
	if o.TLS != nil {
		security = credentials.NewTLS(o.TLS)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(security),
		grpc.WithDefaultServiceConfig(service),
		// gRPC would wait up to two minutes before it tries a restarted enforcer again.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: time.Second,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: time.Second, PermitWithoutStream: true}),
	}
	if o.TokenFile != "" {
		token, err := openTokenFile(o.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("Options.TokenFile: %w", err)
		}
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	target := o.Target
	if list := addresses(target); list != nil {
		r := manual.NewBuilderWithScheme("list")
		state := resolver.State{}
		for _, address := range list {
			state.Endpoints = append(state.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{{Addr: strings.TrimSpace(address)}}})
		}
		r.InitialState(state)
		options, target = append(options, grpc.WithResolvers(r)), "list:///"
	}
	conn, err := grpc.NewClient(target, options...)
	if err != nil {
		return nil, fmt.Errorf("Options.Target %q: %w", o.Target, err)
	}
	return conn, nil
}

// addresses returns the list in a target, or nil if it is a target of gRPC.
func addresses(target string) []string {
	if strings.Contains(target, "://") || !strings.Contains(target, ",") {
		return nil
	}
	return strings.Split(target, ",")
}
