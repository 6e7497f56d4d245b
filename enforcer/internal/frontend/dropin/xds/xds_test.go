package xds_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/xds"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// gateway lists pods for shop/edge, and never answers otherwise.
type gateway struct{}

func (gateway) StreamAggregatedResources(s discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	<-s.Context().Done()
	return nil
}

func (gateway) DeltaAggregatedResources(s discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	var pods endpointv3.ClusterLoadAssignment
	protojson.Unmarshal([]byte(`{"clusterName": "ratelimit_cluster", "endpoints": [{"lbEndpoints": [
		{"endpoint": {"address": {"socketAddress": {"address": "127.0.0.3"}}}, "healthStatus": "DRAINING"},
		{"endpoint": {"address": {"socketAddress": {"address": "127.0.0.2"}}}}]}]}`), &pods)
	resource, _ := anypb.New(&pods)
	if question, _ := s.Recv(); question.GetNode().GetCluster() == "shop/edge" {
		s.Send(&discoveryv3.DeltaDiscoveryResponse{Resources: []*discoveryv3.Resource{{Resource: resource}}})
	}
	<-s.Context().Done()
	return nil
}

func start(t *testing.T) (xds.Client, context.Context, func()) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, gateway{})
	go server.Serve(l)
	t.Cleanup(server.Stop)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	return xds.Client{Address: l.Addr().String(), Log: slog.New(slog.DiscardHandler)}, ctx, stop
}

func TestNoAnswerMeansNoLimits(t *testing.T) {
	client, ctx, stop := start(t)
	client.WatchConfig(ctx, func([]ratelimit.Config, error) { stop() })
	if ctx.Err() != context.Canceled {
		t.Error("the enforcer would never be ready")
	}
}

func TestPeersAskForEachGateway(t *testing.T) {
	client, ctx, stop := start(t)
	peers := xds.NewPeers(client, map[string]int{"gossip": 7946})
	peers.SetConfig([]ratelimit.Config{{Domain: "shop/edge/http"}, {Domain: "shop/other/http"}, {Domain: "shop/policy"}})
	var got []discovery.Endpoint
	peers.Watch(ctx, func(all []discovery.Endpoint) { got = all; stop() })
	if len(got) != 2 || got[0].Host != "127.0.0.2" || !got[0].Ready || got[1].Ready {
		t.Errorf("got %+v", got)
	}
}
