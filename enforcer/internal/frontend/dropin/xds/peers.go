package xds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	endpointType = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"

	// limiterCluster has all pods of the limiter, in the configuration of a gateway with limits.
	limiterCluster = "ratelimit_cluster"

	// answerTime is how long Peers waits for the pods before it asks for another gateway.
	answerTime = 3 * time.Second
)

// Peers is a discovery.Source. The limiter's pod has no access to the API server, so it asks Envoy Gateway
// for its replicas, as the proxies of a gateway do. Make one with NewPeers.
type Peers struct {
	client Client
	ports  map[string]int
	named  chan struct{} // signals new gateways

	mu       sync.Mutex
	gateways []string // NAMESPACE/NAME
	turn     int
	asked    string // the gateway of the stream
	stop     func() // ends the stream
}

// NewPeers returns a source of replicas that all have the same ports.
func NewPeers(c Client, ports map[string]int) *Peers {
	return &Peers{client: c, ports: ports, named: make(chan struct{}, 1), stop: func() {}}
}

// SetConfig finds the gateways with limits. The domain of a listener begins with its gateway.
func (p *Peers) SetConfig(configs []ratelimit.Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gateways = nil
	for _, c := range configs {
		if parts := strings.Split(c.Domain, "/"); len(parts) > 2 {
			p.gateways = append(p.gateways, parts[0]+"/"+parts[1])
		}
	}
	if len(configs) > 0 && len(p.gateways) == 0 {
		p.client.Log.Warn("no domain names a gateway, so this replica may count alone: set SLUICE_PEERS if there are several")
	}
	if !slices.Contains(p.gateways, p.asked) {
		p.stop()
	}
	select {
	case p.named <- struct{}{}:
	default:
	}
}

// next returns the gateway for a new stream, or "" if none has limits.
func (p *Peers) next(stop func()) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.gateways) == 0 {
		return ""
	}
	p.turn++
	p.asked = p.gateways[p.turn%len(p.gateways)]
	p.stop = stop
	return p.asked
}

// Watch implements discovery.Source.
func (p *Peers) Watch(ctx context.Context, changed func([]discovery.Endpoint)) error {
	const warning = "Envoy Gateway does not list the replicas, so new ones count alone: set SLUICE_PEERS if this lasts"
	p.client.follow(ctx, warning, func(ctx context.Context, server ads) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		for {
			if gateway := p.next(stop); gateway != "" {
				return p.watch(ctx, server, gateway, changed)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-p.named:
			}
		}
	})
	return nil
}

func (p *Peers) watch(ctx context.Context, server ads, gateway string, changed func([]discovery.Endpoint)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	late := time.AfterFunc(answerTime, panics.Func(func() { stop(fmt.Errorf("%s has no endpoints, as in Envoy Gateway before 1.9.1", limiterCluster)) }))
	defer late.Stop()
	stream, err := server.DeltaAggregatedResources(ctx)
	if err != nil {
		return err
	}
	question := &discoveryv3.DeltaDiscoveryRequest{
		Node: &corev3.Node{Id: p.client.Node, Cluster: gateway}, TypeUrl: endpointType, ResourceNamesSubscribe: []string{limiterCluster},
	}
	for {
		_ = stream.Send(question) // Recv returns the cause of an error
		answer, err := stream.Recv()
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		for _, r := range answer.GetResources() {
			var pods endpointv3.ClusterLoadAssignment
			if r.GetResource().UnmarshalTo(&pods) == nil && pods.GetClusterName() == limiterCluster {
				late.Stop()
				changed(p.endpointsOf(&pods))
			}
		}
		question = &discoveryv3.DeltaDiscoveryRequest{TypeUrl: endpointType, ResponseNonce: answer.GetNonce()}
	}
}

func (p *Peers) endpointsOf(pods *endpointv3.ClusterLoadAssignment) (all []discovery.Endpoint) {
	for _, locality := range pods.GetEndpoints() {
		for _, e := range locality.GetLbEndpoints() {
			host := e.GetEndpoint().GetAddress().GetSocketAddress().GetAddress()
			ready := e.GetHealthStatus() == corev3.HealthStatus_UNKNOWN || e.GetHealthStatus() == corev3.HealthStatus_HEALTHY
			all = append(all, discovery.Endpoint{Name: host, Host: host, Ports: p.ports, Ready: ready, Serving: ready})
		}
	}
	slices.SortFunc(all, func(a, b discovery.Endpoint) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
