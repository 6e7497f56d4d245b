package client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"

	"github.com/sluice-dev/sluice/internal/process/network"
)

// roundRobin is for a target that gRPC resolves to several addresses.
const roundRobin = `{"loadBalancingConfig": [{"round_robin": {}}]}`

// maxAnswerBytes limits a message from an enforcer. The decisions of a batch may each name hundreds of limits.
const maxAnswerBytes = 64 << 20

// connect returns the connections to a pool.
func connect(o *Options, b *backlog) (*pool, error) {
	options, err := dialOptions(o)
	if err != nil {
		return nil, err
	}
	if name, ok := dnsNameOf(o.Target); ok {
		if o.TLS == nil || o.TLS.ServerName == "" {
			options = append(options, grpc.WithAuthority(net.JoinHostPort(name.host, name.port)))
		}
		p := newPool(b, append(options, grpc.WithNoProxy()))
		p.running.Go(func() { p.discover(name.lookup) })
		return p, nil
	}
	targets := []string{o.Target}
	if !strings.Contains(o.Target, "://") && strings.Contains(o.Target, ",") {
		targets = targets[:0]
		for address := range strings.SplitSeq(o.Target, ",") {
			targets = append(targets, direct+strings.TrimSpace(address))
		}
	}
	p := newPool(b, append(options, grpc.WithDefaultServiceConfig(roundRobin)))
	if err := p.setTargets(targets); err != nil {
		p.close()
		return nil, fmt.Errorf("Options.Target %q: %w", o.Target, err)
	}
	return p, nil
}

func dialOptions(o *Options) ([]grpc.DialOption, error) {
	security := insecure.NewCredentials()
	if o.TLS != nil {
		security = alerting{credentials.NewTLS(o.TLS)}
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(security),
		// gRPC would wait up to two minutes before it tries a restarted enforcer again.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: time.Second,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: time.Second, PermitWithoutStream: true}),
		grpc.WithIdleTimeout(0),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswerBytes)),
	}
	if network.Replacement() != nil { // otherwise gRPC dials itself, because it supports proxies
		options = append(options, grpc.WithContextDialer(network.Dial))
	}
	if o.TokenFile != "" {
		token, err := openTokenFile(o.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("Options.TokenFile: %w", err)
		}
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	return options, nil
}

// direct is the prefix of a gRPC target with a single address.
const direct = "passthrough:///"

// dnsName is a name that the client looks up itself. The resolver of gRPC waits 30 seconds between two lookups, and
// only a setting for the whole process changes that.
type dnsName struct {
	host, port string
	resolver   *net.Resolver
}

// dnsNameOf returns the name in the targets HOST:PORT and dns://SERVER/HOST:PORT. All other targets are left to gRPC,
// and so is a name that an HTTP proxy resolves.
func dnsNameOf(target string) (name dnsName, ok bool) {
	address := target
	server := ""
	if u, err := url.Parse(target); err == nil && u.Scheme == "dns" {
		address = u.Opaque + strings.TrimPrefix(u.Path, "/")
		server = u.Host
	} else if err == nil && resolver.Get(u.Scheme) != nil {
		return name, false
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || port == "" || strings.ContainsAny(address, "/,") {
		return name, false
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return name, false
	}
	if proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}}); proxy != nil || err != nil {
		return name, false
	}
	return dnsName{host, port, resolverAt(server)}, true
}

// resolverAt returns the resolver that asks a DNS server, or that of the system for "".
func resolverAt(server string) *net.Resolver {
	if server == "" {
		return net.DefaultResolver
	}
	if _, _, err := net.SplitHostPort(server); err != nil {
		server = net.JoinHostPort(strings.Trim(server, "[]"), "53")
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, protocol, server)
	}}
}

// lookup returns a gRPC target for each address of the name.
func (n dnsName) lookup(ctx context.Context) ([]string, error) {
	hosts, err := n.resolver.LookupHost(ctx, n.host)
	targets := make([]string, len(hosts))
	for i, host := range hosts {
		targets[i] = direct + net.JoinHostPort(strings.Replace(host, "%", "%25", 1), n.port)
	}
	return targets, err
}

const (
	// The interval between lookups begins at minLookupInterval when an enforcer is lost, and stays there while none
	// answers. Otherwise it doubles up to maxLookupInterval.
	minLookupInterval = 500 * time.Millisecond
	maxLookupInterval = 30 * time.Second

	lookupTimeout = 10 * time.Second
)

// discover follows the targets of a pool until it is closed. After a failed lookup, the last targets stay.
func (p *pool) discover(lookup func(context.Context) ([]string, error)) {
	for interval := minLookupInterval; ; {
		ctx, cancel := context.WithTimeout(p.ctx, lookupTimeout)
		targets, err := lookup(ctx)
		cancel()
		if err == nil {
			err = p.setTargets(targets)
		}
		p.setLookupError(err)
		if sleep(p.ctx, minLookupInterval) != nil {
			return
		}
		if !p.anyResponds(nil) {
			interval = minLookupInterval
			continue
		}
		select {
		case <-p.lost:
			interval = minLookupInterval
		case <-time.After(interval - minLookupInterval):
			interval = min(2*interval, maxLookupInterval)
		case <-p.ctx.Done():
			return
		}
	}
}
