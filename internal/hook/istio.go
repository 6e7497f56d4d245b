package hook

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// EnvoyFilter returns the hook of a Gateway of Istio. It selects the pods by the label that Istio gives to
// those it deploys: with targetRefs, some releases patch all gateways of the namespace.
func EnvoyFilter(g *gatewayv1.Gateway, pool Pool, o Options) *unstructured.Unstructured {
	// In Istio's root namespace, the selector alone would also match Gateways of this name in other namespaces.
	match := func() fields {
		return fields{"context": "GATEWAY", "proxy": fields{"metadata": fields{"NAMESPACE": g.Namespace}}}
	}
	router := match()
	router["listener"] = fields{"filterChain": fields{"filter": fields{
		"name":      connectionManager,
		"subFilter": fields{"name": routerFilter},
	}}}
	patches := list{
		fields{"applyTo": "CLUSTER", "match": match(), "patch": fields{"operation": "ADD", "value": Cluster(pool)}},
		fields{"applyTo": "HTTP_FILTER", "match": router, "patch": fields{"operation": "INSERT_BEFORE", "value": Filter(gatewayID(g), o)}},
	}
	if o.MaxWait > 0 {
		patches = append(patches, windowMerge(match()))
	}
	return object(EnvoyFilterKind, Name(g.Name), g, fields{
		"workloadSelector": fields{"labels": fields{gatewayv1.GatewayNameLabelKey: g.Name}},
		"priority":         lastPriority,
		"configPatches":    patches,
	})
}

// windowMerge returns the patch that sets connectionWindow in the proxies of a match.
func windowMerge(match fields) fields {
	match["listener"] = fields{"filterChain": fields{"filter": fields{"name": connectionManager}}}
	value := fields{"typed_config": fields{
		"@type":                  typePrefix + "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
		"http2_protocol_options": fields{"initial_connection_window_size": connectionWindow},
	}}
	return fields{"applyTo": "NETWORK_FILTER", "match": match, "patch": fields{"operation": "MERGE", "value": value}}
}
