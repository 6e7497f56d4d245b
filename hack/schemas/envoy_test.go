package schemas

import (
	"errors"
	"fmt"

	gateway "github.com/envoyproxy/gateway/api/v1alpha1"
	bootstrap "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/matcher/action/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/dynamic_modules/v3" // these register the types that "@type" names
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	manager "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	istio "istio.io/api/networking/v1alpha3"
)

// message decodes a message, and applies Envoy's rules to it and to each message inside.
func message(document []byte, m proto.Message) error {
	if err := protojson.Unmarshal(document, m); err != nil {
		return err
	}
	return protorange.Range(m.ProtoReflect(), func(path protopath.Values) error {
		if inner, ok := path.Index(-1).Value.Interface().(protoreflect.Message); ok {
			if v, ok := inner.Interface().(interface{ Validate() error }); ok {
				return v.Validate()
			}
		}
		return nil
	})
}

// windowPath leads from the connection manager to the window of a connection.
const windowPath = "/http2_protocol_options/initial_connection_window_size"

func envoyBootstrap(document []byte) error { return message(document, new(bootstrap.Bootstrap)) }

// envoyRoute checks the fields that a file adds to a route.
func envoyRoute(document []byte) error {
	return message(append([]byte(`{"match": {"prefix": "/"}, "route": {"cluster": "app"}, `), document[1:]...), new(route.Route))
}

// envoyPatchPolicy checks that each patch adds a filter or a cluster, or sets the window of HTTP/2. Any other operation could remove a
// user's authentication.
func envoyPatchPolicy(document []byte) error {
	var policy gateway.EnvoyPatchPolicy
	err := decode(document, &policy)
	if policy.Spec.Type != gateway.JSONPatchEnvoyPatchType || len(policy.Spec.JSONPatches) == 0 {
		err = errors.Join(err, errors.New("it has no JSON patches"))
	}
	for _, p := range policy.Spec.JSONPatches {
		if p.Operation.Op == "test" { // it changes nothing
			continue
		}
		if op := p.Operation; op.Op == "add" && op.Value != nil && op.Path != nil && *op.Path == windowPath {
			err = errors.Join(err, message(op.Value.Raw, new(wrapperspb.UInt32Value)))
			continue
		}
		value := map[gateway.EnvoyResourceType]proto.Message{
			gateway.ListenerEnvoyResourceType: new(manager.HttpFilter), gateway.ClusterEnvoyResourceType: new(cluster.Cluster),
		}[p.Type]
		if value == nil || p.Operation.Op != "add" || p.Operation.Value == nil {
			return fmt.Errorf("the patch of %s adds no filter and no cluster", p.Name)
		}
		err = errors.Join(err, message(p.Operation.Value.Raw, value))
	}
	return err
}

// envoyFilter does the same for Istio.
func envoyFilter(spec []byte) error {
	var filter istio.EnvoyFilter
	err := message(spec, &filter)
	for _, p := range filter.GetConfigPatches() {
		var added proto.Message
		to := p.GetApplyTo()
		operation := p.GetPatch().GetOperation()
		switch {
		case to == istio.EnvoyFilter_HTTP_FILTER && operation == istio.EnvoyFilter_Patch_INSERT_BEFORE:
			added = new(manager.HttpFilter)
		case to == istio.EnvoyFilter_CLUSTER && operation == istio.EnvoyFilter_Patch_ADD:
			added = new(cluster.Cluster)
		case to == istio.EnvoyFilter_CLUSTER && operation == istio.EnvoyFilter_Patch_MERGE:
			added = new(cluster.Cluster)
			p.GetPatch().GetValue().GetFields()["name"] = structpb.NewStringValue("from Istio")
		case to == istio.EnvoyFilter_LISTENER && operation == istio.EnvoyFilter_Patch_ADD:
			added = new(listener.Listener)
		case to == istio.EnvoyFilter_NETWORK_FILTER && operation == istio.EnvoyFilter_Patch_MERGE:
			err = errors.Join(err, mergesHTTP2Options(p.GetPatch()))
			continue
		default:
			return errors.New("a patch adds no HTTP filter, cluster or listener")
		}
		value, marshalErr := protojson.Marshal(p.GetPatch().GetValue())
		err = errors.Join(err, marshalErr, message(value, added))
	}
	return err
}

// mergesHTTP2Options checks that a patch sets only options of HTTP/2. Its connection manager is incomplete, so Envoy's rules
// apply only to those options.
func mergesHTTP2Options(patch *istio.EnvoyFilter_Patch) error {
	value, err := protojson.Marshal(patch.GetValue())
	if err != nil {
		return err
	}
	var filter listener.Filter
	if err := protojson.Unmarshal(value, &filter); err != nil {
		return err
	}
	var merged manager.HttpConnectionManager
	if err := filter.GetTypedConfig().UnmarshalTo(&merged); err != nil {
		return err
	}
	options := merged.GetHttp2ProtocolOptions()
	if options == nil || !proto.Equal(&merged, &manager.HttpConnectionManager{Http2ProtocolOptions: options}) {
		return errors.New("a patch merges something else than options of HTTP/2")
	}
	return options.Validate()
}
