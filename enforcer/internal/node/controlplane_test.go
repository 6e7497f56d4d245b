package node_test

import (
	"os"
	"path/filepath"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	configv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// controlPlane sends what Envoy Gateway sent for hack/gateway/policies, and one faulty resource.
type controlPlane struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	t         *testing.T
	resources []*anypb.Any
}

func startControlPlane(t *testing.T) (address string) {
	c := &controlPlane{t: t}
	texts := [][]byte{[]byte(`{"domain": "shop/edge/http", "descriptors": [{"key": "faulty", "rate_limit": {}}]}`)}
	files, _ := filepath.Glob("testdata/xds/*.json")
	for _, file := range files {
		text, _ := os.ReadFile(file)
		texts = append(texts, text)
	}
	for _, text := range texts {
		var config configv3.RateLimitConfig
		if err := protojson.Unmarshal(text, &config); err != nil {
			t.Fatal(err)
		}
		resource, _ := anypb.New(&config)
		c.resources = append(c.resources, resource)
	}
	l := enforcertest.Listen(t)
	server := grpc.NewServer()
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, c)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

// StreamAggregatedResources ends each stream after one answer, so the enforcers connect again and again.
func (c *controlPlane) StreamAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	if first, err := stream.Recv(); err == nil && (first.GetVersionInfo() != "" || first.GetNode().GetId() != "envoy-ratelimit") {
		c.t.Errorf("a stream begins with %v", first)
	}
	stream.Send(&discoveryv3.DiscoveryResponse{VersionInfo: "1", Nonce: "n", Resources: c.resources})
	if next, err := stream.Recv(); err == nil && (next.GetVersionInfo() != "1" || next.GetResponseNonce() != "n" || next.GetErrorDetail() != nil) {
		c.t.Errorf("%v is no acknowledgement", next)
	}
	return nil
}
