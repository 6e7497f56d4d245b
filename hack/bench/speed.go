package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
)

// farQuota is a limit that no client comes near: each makes 1 to 5 calls per second.
var farQuota = quota{domain: clientsQuota.domain, requests: 1000, per: "1s", seconds: 1, burst: 1000}

// speedCost compares the CPU of a call with that of servers that do nothing, over gRPC and as forward auth.
func speedCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	forwarded := farQuota
	forwarded.key = apiKey
	unmatched := forwarded
	unmatched.when = "request.path == '/login'"
	var servers []*server
	for _, c := range []struct {
		name      string
		enforcers int // 0: a server that allows every call
		quota     quota
		protocol  string
	}{
		{"three enforcers, Gossip", 3, farQuota, overGRPC},
		{"three enforcers, Exact", 3, farQuota.shared(farQuota.domain, exactSharing), overGRPC},
		{"a gRPC server that allows every call", 0, quota{}, overGRPC},
		{"one enforcer, forward auth", 1, forwarded, asMatchedAuth},
		{"one enforcer, forward auth without a matching limit", 1, unmatched, asUnmatchedAuth},
		{"an empty handler with the headers of a limit", 0, quota{}, asMatchedAuth},
		{"an empty handler without the headers of a limit", 0, quota{}, asUnmatchedAuth},
	} {
		one, end, err := s.startServer(c.name, c.enforcers, c.quota, c.protocol)
		if err != nil {
			return false, err
		}
		defer end()
		servers = append(servers, one)
	}
	if err := s.takeTurns(servers[:3], 2); err != nil {
		return false, err
	}
	if err := s.takeShortTurns(servers[3:]); err != nil {
		return false, err
	}
	printCPU(t, servers)
	met = true
	for _, c := range []struct {
		of, to *server
		goal   goal
	}{
		{servers[0], servers[2], grpcGoal},
		{servers[1], servers[0], exactToGossipGoal},
		{servers[3], servers[5], matchedAuthGoal},
		{servers[4], servers[6], unmatchedAuthGoal},
	} {
		met = c.goal.judge(t, c.of.name+", relative to "+c.to.name, c.of.medianRatio(c.to)) && met
	}
	return met, nil
}

// takeShortTurns is takeTurns with many more turns in the same time, because the speed of a machine can change within seconds.
// It suits only single servers: a pool does some of its work long after a call.
func (s *stage) takeShortTurns(servers []*server) error {
	const turnsInRound = 10
	p := oneOf(clientCalls())
	p.warmUp /= turnsInRound
	p.lasts /= turnsInRound
	return s.runRounds(servers, p, turnsInRound*s.opts.rounds)
}

// startServer starts a pool, or for 0 enforcers one server that allows every call.
func (s *stage) startServer(name string, enforcers int, q quota, protocol string) (one *server, end func(), err error) {
	overHTTP := protocol != overGRPC
	connect := dial
	if overHTTP {
		connect = dialForwardAuth
	}
	if enforcers == 0 {
		all, addresses, err := s.startAllowAll(1, nil, protocol)
		if err != nil {
			return nil, nil, err
		}
		one, err = newServer(name, all, addresses, connect)
		return one, func() { stop(all) }, err
	}
	pods, err := s.startPool(enforcers, []quota{q})
	if err != nil {
		return nil, nil, err
	}
	if overHTTP {
		one, err = newServer(name, processes(pods), []string{pods[0].HTTP}, connect)
	} else {
		one, err = newPoolServer(name, pods)
	}
	return one, func() { stopPool(pods) }, err
}

// forwardAuth makes the calls of the closed loop as nginx does, over HTTP/1.1 connections that stay open.
type forwardAuth struct {
	grpc.ClientConnInterface // for NewStream, which nothing calls

	address   string
	transport *http.Transport
}

func dialForwardAuth(address string) (conn, error) { return newForwardAuth(address), nil }

func newForwardAuth(address string) *forwardAuth {
	return &forwardAuth{address: address, transport: &http.Transport{MaxIdleConnsPerHost: callers, DisableCompression: true}}
}

// Invoke implements grpc.ClientConnInterface for ShouldRateLimit.
func (f *forwardAuth) Invoke(ctx context.Context, _ string, args, reply any, _ ...grpc.CallOption) error {
	call := args.(*rlsv3.RateLimitRequest)
	answer := reply.(*rlsv3.RateLimitResponse)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+f.address+"/v1/auth/"+call.GetDomain()+"?headers=x-forwarded", http.NoBody)
	if err != nil {
		return err
	}
	r.Header = http.Header{
		"X-Forwarded-Method": {"GET"}, "X-Forwarded-Host": {"shop.example.com"}, "X-Forwarded-Uri": {"/orders?page=2"}, "X-Forwarded-For": {"192.0.2.7"},
		"X-Api-Key": {call.GetDescriptors()[0].GetEntries()[0].GetValue()},
	}
	got, err := f.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = got.Body.Close() }()
	switch got.StatusCode {
	case http.StatusOK:
		answer.OverallCode = rlsv3.RateLimitResponse_OK
	case http.StatusTooManyRequests:
		answer.OverallCode = rlsv3.RateLimitResponse_OVER_LIMIT
	default:
		return fmt.Errorf("forward auth answers %s", got.Status)
	}
	_, err = io.Copy(io.Discard, got.Body)
	return err
}

// Close implements io.Closer.
func (f *forwardAuth) Close() error {
	f.transport.CloseIdleConnections()
	return nil
}
